package policy

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// CheckReferences refuses a new foreign key to an internal table. The authorizer does not see the parent of a key.
func (p *Preparer) CheckReferences(stmt *sqlite.Stmt) error {
	f := &p.Analysis
	if f.CreatedTable == "" && !f.IsAlter || !model.IndependentSQL.In(f.version) || InternalParent(stmt.SQL()) == "" {
		return nil
	}
	return refuseInternal()
}

// InternalParent returns the first reserved name to which a foreign key in a definition refers, or "".
func InternalParent(sql string) string {
	for _, parent := range parents(sql) {
		if model.IsInternal(parent) {
			return parent
		}
	}
	return ""
}

// parents returns the table to which each foreign key in a definition refers.
func parents(sql string) (names []string) {
	s := sqltext.NewScanner(sql)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Is("references") {
			name, _ := s.Next().Name()
			names = append(names, name)
		}
	}
	return names
}

func refuseInternal() *model.PolicyError {
	return model.NotSupported("access to "+model.InternalPrefix+"_*",
		"names that begin with "+model.InternalPrefix+" belong to rsqld itself; choose another name")
}
