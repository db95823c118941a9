package policy

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// explainsPragma reports whether the first statement of a text is a PRAGMA behind EXPLAIN or EXPLAIN QUERY PLAN.
func explainsPragma(text string) bool {
	first := sqltext.First(text)
	if !first.Is("explain") {
		return false
	}
	s := sqltext.NewScanner(text[first.Pos+len(first.Text):])
	if s.Take("query") {
		s.Take("plan")
	}
	return s.Take("pragma")
}

// checkExplainedPragma returns the error of a PRAGMA, and records none of its effects. SQLite must ignore the PRAGMA,
// because it executes many while it compiles them, also behind EXPLAIN.
func (f *Analysis) checkExplainedPragma(a sqlite.Action) *model.PolicyError {
	f.pragma = pragmaReads // the statement must not be cached, because an older entry compiles it differently
	discarded := *f
	refusal, _ := discarded.checkPragma(a)
	return refusal
}
