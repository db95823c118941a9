package standin

import "github.com/rsqld/rsqld/db/sqltext"

// Traits are properties of a driver, and of the SQLite in it, that a [Conn] imitates.
type Traits struct {
	// LikeBlobs reports whether LIKE and GLOB match blobs.
	LikeBlobs bool
	// BusyMs is the result of PRAGMA busy_timeout until the program sets it.
	BusyMs int
	// LazyPrepare reports that Prepare compiles nothing, so that its tables need not exist yet.
	LazyPrepare bool
	// QueriesTakeArguments reports that each statement of a Query removes its arguments from the list.
	QueriesTakeArguments bool
	// QueriesRunLast reports that Query only compiles the statements before the last one.
	QueriesRunLast bool
	// LazyQueries reports that the last statement of a Query is executed by the first call of Next.
	LazyQueries bool
}

// skipsInQuery reports whether a statement has no effect if rest follows it. Most pragmas act when they are compiled.
func (t Traits) skipsInQuery(statement, rest string) bool {
	return t.QueriesRunLast && sqltext.Skip(rest) != "" && !sqltext.First(statement).Is("pragma")
}

// waitsForNext reports whether a statement of a Query is a write without columns that Next must execute.
func (t Traits) waitsForNext(statement, rest string) bool {
	if !t.LazyQueries || sqltext.Skip(rest) != "" ||
		!sqltext.Verb(statement).Is("insert", "replace", "update", "delete", "create", "drop", "alter") {
		return false
	}
	s := sqltext.NewScanner(statement)
	for token := s.Next(); token.Kind != sqltext.End; token = s.Next() {
		if token.Is("returning") {
			return false
		}
	}
	return true
}
