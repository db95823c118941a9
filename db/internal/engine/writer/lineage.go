package writer

import (
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// lineage follows the tables and views of a transaction through its statements: which names each has had, and from
// which others it has received rows. It reads the texts, because the authorizer does not see cached statements.
type lineage struct {
	// main and temporary contain the tables by their current folded names.
	main, temporary map[string]*tracedTable
}

type tracedTable struct {
	// names contains its folded names, the newest last.
	names   []string
	sources map[*tracedTable]bool
	// created is the number of the statement that has created it, from 1, or 0 if it is older than the transaction.
	created int
	// emptied is the number of the last DELETE without a condition, or 0.
	emptied int
}

func newLineage() lineage {
	return lineage{make(map[string]*tracedTable), make(map[string]*tracedTable)}
}

// traced returns the table of a schema with a name. A name that no statement has used yet may belong to an older table.
func traced(schema map[string]*tracedTable, name string) *tracedTable {
	if schema[name] == nil {
		schema[name] = &tracedTable{names: []string{name}, sources: make(map[*tracedTable]bool)}
	}
	return schema[name]
}

// add follows a statement that has succeeded.
func (l lineage) add(sql string, number int) {
	sql = sqltext.Skip(sql)
	verb, s := sqltext.Verb(sql), sqltext.NewScanner(sql)
	for s.Next().Pos < verb.Pos {
	}
	isTemporary := verb.Is("create") && s.Take("temp", "temporary")
	switch {
	case verb.Is("insert", "replace", "update"):
		if s.Take("or") {
			s.Next()
		}
		s.Take("into")
		l.addSources(traced(l.resolve(&s)), sql)
	case verb.Is("delete") && s.Take("from"):
		if t := traced(l.resolve(&s)); s.Rest() == "" {
			t.emptied = number
		}
	case !s.Take("table", "view"):
	case verb.Is("create"):
		schema, name := l.resolve(&s)
		if isTemporary {
			schema = l.temporary
		}
		traced(schema, name).created = number
		l.addSources(schema[name], sql)
	case verb.Is("drop"):
		schema, name := l.resolve(&s)
		delete(schema, name)
	case verb.Is("alter"):
		schema, name := l.resolve(&s)
		if s.Take("rename") && s.Take("to") {
			t, next := traced(schema, name), foldedName(s.Next())
			delete(schema, name)
			schema[next], t.names = t, append(t.names, next)
		}
	}
}

// resolve reads [IF [NOT] EXISTS] [SCHEMA.]NAME.
func (l lineage) resolve(s *sqltext.Scanner) (schema map[string]*tracedTable, name string) {
	for s.Take("if", "not", "exists") {
	}
	name = foldedName(s.Next())
	isTemporary := l.temporary[name] != nil
	if after := *s; after.Next().Text == "." {
		isTemporary, name = name == model.TemporarySchema, foldedName(after.Next())
		*s = after
	}
	if isTemporary {
		return l.temporary, name
	}
	return l.main, name
}

// addSources adds the tables in the FROM clauses of a statement to the sources of its target.
func (l lineage) addSources(target *tracedTable, sql string) {
	inFrom := []bool{false} // for each level of parentheses
	isTableNext := false
	for s := sqltext.NewScanner(sql); ; {
		before := s
		t, level := s.Next(), len(inFrom)-1
		switch {
		case t.Kind == sqltext.End:
			return
		case t.Text == "(":
			inFrom = append(inFrom, isTableNext)
		case t.Text == ")":
			inFrom = inFrom[:max(1, level)]
		case t.Is("from", "select", "values", "where", "group", "order", "limit", "returning"):
			inFrom[level] = t.Is("from")
		case isTableNext:
			target.sources[traced(l.resolve(&before))] = true
		}
		isTableNext = inFrom[len(inFrom)-1] && (t.Is("from", "join") || t.Text == "," || t.Text == "(")
	}
}

// heir returns the table of the main database that is t, or has taken one of its names, or nil.
func (l lineage) heir(t *tracedTable) *tracedTable {
	for _, name := range slices.Backward(t.names) {
		if l.main[name] != nil {
			return l.main[name]
		}
	}
	return nil
}

// copiesOf returns the other tables that have received rows of t so far, in any order.
func (l lineage) copiesOf(t *tracedTable) (copies []*tracedTable) {
	for _, schema := range []map[string]*tracedTable{l.main, l.temporary} {
		for _, other := range schema {
			if other != t && other.origins()[t] {
				copies = append(copies, other)
			}
		}
	}
	return copies
}

func (t *tracedTable) name() string { return t.names[len(t.names)-1] }

// origins returns the table and all from which it has received rows, also through others.
func (t *tracedTable) origins() map[*tracedTable]bool {
	found := map[*tracedTable]bool{t: true}
	for next := []*tracedTable{t}; len(next) > 0; next = next[1:] {
		for source := range next[0].sources {
			if !found[source] {
				found[source], next = true, append(next, source)
			}
		}
	}
	return found
}

func foldedName(t sqltext.Token) string {
	name, _ := t.Name()
	return sqltext.FoldName(name)
}
