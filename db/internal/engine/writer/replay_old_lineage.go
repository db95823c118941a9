package writer

import (
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Only the checks in replay_old.go need this file, so nothing in it may change.

// lineage follows the tables and views of a transaction through its statements: which names each has had, and from
// which others it has received rows. It reads the texts, because the authorizer does not see cached statements.
type lineage struct {
	// main and temporary contain the tables by their current folded names.
	main, temporary map[string]*tracedTable
	// writes is in the order of the statements.
	writes []tracedWrite
}

// tracedWrite is a statement that creates, fills, updates or empties a table.
type tracedWrite struct {
	number int
	verb   sqltext.Token
	target *tracedTable
	// sources contains the tables that it reads, also through views.
	sources map[*tracedTable]bool
}

type tracedTable struct {
	// names contains its folded names, the newest last.
	names   []string
	sources map[*tracedTable]bool
	// created is the number of the statement that has created it, from 1, or 0 if it is older than the transaction.
	created int
	// emptied is the number of the last DELETE without a condition, or 0.
	emptied int
	isView  bool
}

func newLineage() *lineage {
	return &lineage{main: make(map[string]*tracedTable), temporary: make(map[string]*tracedTable)}
}

// traced returns the table of a schema with a name. A name that no statement has used yet may belong to an older table.
func traced(schema map[string]*tracedTable, name string) *tracedTable {
	if schema[name] == nil {
		schema[name] = &tracedTable{names: []string{name}, sources: make(map[*tracedTable]bool)}
	}
	return schema[name]
}

// add follows a statement that has succeeded.
func (l *lineage) add(sql string, number int) {
	sql = sqltext.Skip(sql)
	verb, s := sqltext.Verb(sql), sqltext.NewScanner(sql)
	for s.Next().Pos < verb.Pos {
	}
	isTemporary := verb.Is("create") && s.Take("temp", "temporary")
	ahead := s
	isView := ahead.Take("view")
	write := func(target *tracedTable, named map[*tracedTable]bool) {
		maps.Copy(target.sources, named)
		if !isView {
			read := reach(named, func(t *tracedTable) bool { return t.isView })
			l.writes = append(l.writes, tracedWrite{number, verb, target, read})
		}
	}
	switch {
	case verb.Is("insert", "replace", "update"):
		if s.Take("or") {
			s.Next()
		}
		s.Take("into")
		write(traced(l.resolve(&s)), l.sourcesOf(sql))
	case verb.Is("delete") && s.Take("from"):
		if t := traced(l.resolve(&s)); s.Rest() == "" {
			t.emptied = number
			write(t, nil)
		}
	case !s.Take("table", "view"):
	case verb.Is("create"):
		schema, name := l.resolve(&s)
		if isTemporary {
			schema = l.temporary
		}
		t := traced(schema, name)
		t.created, t.isView = number, isView
		write(t, l.sourcesOf(sql))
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
func (l *lineage) resolve(s *sqltext.Scanner) (schema map[string]*tracedTable, name string) {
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

// sourcesOf returns the tables in the FROM clauses of a statement.
func (l *lineage) sourcesOf(sql string) map[*tracedTable]bool {
	sources := make(map[*tracedTable]bool)
	inFrom := []bool{false} // for each level of parentheses
	isTableNext := false
	for s := sqltext.NewScanner(sql); ; {
		before := s
		t, level := s.Next(), len(inFrom)-1
		switch {
		case t.Kind == sqltext.End:
			return sources
		case t.Text == "(":
			inFrom = append(inFrom, isTableNext)
		case t.Text == ")":
			inFrom = inFrom[:max(1, level)]
		case t.Is("from", "select", "values", "where", "group", "order", "limit", "returning"):
			inFrom[level] = t.Is("from")
		case isTableNext:
			sources[traced(l.resolve(&before))] = true
		}
		isTableNext = inFrom[len(inFrom)-1] && (t.Is("from", "join") || t.Text == "," || t.Text == "(")
	}
}

// heir returns the table of the main database that is t, or has taken one of its names, or nil.
func (l *lineage) heir(t *tracedTable) *tracedTable {
	for _, name := range slices.Backward(t.names) {
		if l.main[name] != nil {
			return l.main[name]
		}
	}
	return nil
}

// copiesOf returns the other tables that have received rows of t so far, in any order.
func (l *lineage) copiesOf(t *tracedTable) (copies []*tracedTable) {
	for _, schema := range []map[string]*tracedTable{l.main, l.temporary} {
		for _, other := range schema {
			if other != t && other.origins()[t] {
				copies = append(copies, other)
			}
		}
	}
	return copies
}

// holdersOf follows the rows that t has had after a statement, and returns the tables of the main database that have
// them at the end. isRewritten reports that t was written before a statement has read them.
func (l *lineage) holdersOf(t *tracedTable, after int) (holders []*tracedTable, isRewritten bool) {
	holders = []*tracedTable{t}
	isRead := false
	for _, w := range l.writes {
		switch {
		case w.number <= after:
		case w.verb.Is("delete"):
			holders = slices.DeleteFunc(holders, func(h *tracedTable) bool { return h == w.target })
		case slices.Contains(holders, w.target):
			isRewritten = isRewritten || !isRead
		case slices.ContainsFunc(holders, func(h *tracedTable) bool { return w.sources[h] }):
			holders, isRead = append(holders, w.target), true
		}
	}
	return slices.DeleteFunc(holders, func(h *tracedTable) bool { return l.main[h.name()] != h }), isRewritten
}

func (t *tracedTable) name() string { return t.names[len(t.names)-1] }

// origins returns the table and all from which it has received rows, also through others.
func (t *tracedTable) origins() map[*tracedTable]bool {
	return reach(map[*tracedTable]bool{t: true}, func(*tracedTable) bool { return true })
}

// reach adds to a set the sources of those of its tables that pass a test, repeatedly, and returns it.
func reach(found map[*tracedTable]bool, passes func(*tracedTable) bool) map[*tracedTable]bool {
	for next := slices.Collect(maps.Keys(found)); len(next) > 0; next = next[1:] {
		if !passes(next[0]) {
			continue
		}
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
