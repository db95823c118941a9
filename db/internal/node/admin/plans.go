package admin

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/metric"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
)

// maxPlans is the number of statements that the verb plans explains.
const maxPlans = 10

// explained is a row of the verb plans: a statement with its sums on all nodes, a foreign key without an index, or a
// member that has not answered. The last two have no sums.
type explained struct {
	Database  string  `column:"database"`
	Seconds   float64 `column:"seconds"`
	Count     int64   `column:"count"`
	Scanned   int64   `column:"scanned"`
	Statement string  `column:"statement"`
	Plan      string  `column:"plan"`
}

// plans implements the verb that explains the statements with the largest total duration. It executes none of them.
func (c *caller) plans(ctx context.Context, _ raft.Term, args []string) (*session.Table, *fault.Error) {
	top, absent, failed := c.top(ctx, args)
	if failed != nil {
		return nil, failed
	}
	list := sumOverNodes(top)
	list = list[:min(len(list), maxPlans)]
	databases := map[string]bool{c.session.Database().Name: true}
	indexes := make(map[string]indexReader)
	for i, s := range list {
		if indexes[s.Database] == nil {
			indexes[s.Database] = sync.OnceValues(func() ([]indexColumn, error) {
				return readRows[indexColumn](ctx, c, s.Database, indexesForValues)
			})
		}
		list[i].Plan, databases[s.Database] = c.planOf(ctx, s.Database, s.Statement, indexes[s.Database]), true
	}
	for _, database := range slices.Sorted(maps.Keys(databases)) {
		list = append(list, c.unindexedKeys(ctx, database)...)
	}
	for _, a := range absent {
		list = append(list, explained{Statement: a.Statement})
	}
	return rows.Encode(list...), nil
}

// sumOverNodes returns the statements that can have a plan, the most expensive one first.
func sumOverNodes(top []topStatement) (list []explained) {
	for _, t := range top {
		if !usesRows(t.Statement) {
			continue
		}
		i := slices.IndexFunc(list, func(e explained) bool { return e.Database == t.Database && e.Statement == t.Statement })
		if i < 0 {
			i, list = len(list), append(list, explained{Database: t.Database, Statement: t.Statement})
		}
		list[i].Seconds = math.Round((list[i].Seconds+t.Seconds)*1e6) / 1e6
		list[i].Count += t.Count
		if t.Scanned != nil {
			list[i].Scanned += *t.Scanned
		}
	}
	slices.SortStableFunc(list, func(a, b explained) int { return cmp.Compare(b.Seconds, a.Seconds) })
	return list
}

// usesRows reports whether a statement reads or changes rows.
func usesRows(statement string) bool {
	h := sqltext.ParseHead(statement)
	return h.Verb.Is("select") || h.ChangesRows()
}

// insertsValues reports whether a statement is an INSERT without a query. It needs no plan, and its normalized text has
// too few values for one.
func insertsValues(statement string) bool {
	s := sqltext.NewScanner(statement)
	for t := s.Token(); t.Kind != sqltext.End; t = s.Token() {
		if t.Is("select") {
			return false
		}
	}
	return sqltext.ParseHead(statement).Inserts()
}

// garbling returns why a normalized statement would have another meaning than its original, or an empty string.
func garbling(statement string) string {
	s := sqltext.NewScanner(statement)
	hasRows := false
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		hasRows = hasRows || t.Is("values")
		switch {
		case t.Text == metric.HiddenName:
			return "words in double quotes are hidden, because they may be values"
		case hasRows && t.Kind == sqltext.Parameter:
			return "its VALUES are shortened"
		}
	}
	return ""
}

// indexesForValues selects the partial indexes, and those on expressions, once for each column of their table.
const indexesForValues = `
SELECT t.name AS owner, i.name AS name, c.name AS field,
	(SELECT sql FROM sqlite_schema WHERE type = 'index' AND name = i.name) AS definition
FROM sqlite_schema t, pragma_index_list(t.name) i, pragma_table_xinfo(t.name) c
WHERE t.type = 'table' AND (i.partial OR EXISTS (SELECT 1 FROM pragma_index_info(i.name) WHERE cid = -2))`

type indexColumn struct {
	Table      string `column:"owner"`
	Name       string `column:"name"`
	Column     string `column:"field"`
	Definition string `column:"definition"`
}

// indexReader returns the rows of indexesForValues for one database.
type indexReader func() ([]indexColumn, error)

// needsValue reports whether the key or the condition of the index has both the column and a value. A statement must
// repeat that value to use the index.
func (x indexColumn) needsValue() bool {
	s := sqltext.NewScanner(x.Definition)
	hasColumn, hasValue := false, false
	for t := s.Next(); t.Kind != sqltext.End && !(hasColumn && hasValue); t = s.Next() {
		switch name, _ := t.Name(); {
		case t.Is("where"):
			hasColumn, hasValue = false, false
		case t.Kind == sqltext.String, t.Kind == sqltext.Number, t.Kind == sqltext.Blob:
			hasValue = true
		case strings.EqualFold(name, x.Column):
			hasColumn = true
		}
	}
	return hasColumn && hasValue
}

// hiddenIndex returns why the original of a normalized statement may have avoided the slow steps of its plan, or an
// empty string.
func hiddenIndex(statement string, slow []string, indexes indexReader) string {
	if len(slow) == 0 || len(sqltext.Parameters(statement)) == 0 {
		return ""
	}
	list, err := indexes()
	if err != nil {
		return fmt.Sprintf("the indexes cannot be read (%v)", err)
	}
	// Only the steps name the table of a view, and only the statement names a table that has an alias.
	s := sqltext.NewScanner(statement + "\n" + strings.Join(slow, "\n"))
	names := make(map[string]bool)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		name, _ := t.Name()
		names[sqltext.FoldName(name)] = true
	}
	for _, x := range list {
		if names[sqltext.FoldName(x.Table)] && names[sqltext.FoldName(x.Column)] && x.needsValue() {
			return "its hidden values decide whether it uses the index " + sqltext.QuoteName(x.Name)
		}
	}
	return ""
}

func noPlan(why string) string { return "no plan: " + why + "; use EXPLAIN QUERY PLAN on the original" }

// planOf returns the plan of a normalized text with a step in each line, or why it has none.
func (c *caller) planOf(ctx context.Context, database, text string, indexes indexReader) string {
	if len(text) > metric.MaxStatementBytes-utf8.UTFMax {
		return "no plan: the text is cut"
	}
	type step struct {
		ID     int    `column:"id"`
		Parent int    `column:"parent"`
		Detail string `column:"detail"`
	}
	var lines []string
	for statement := range sqltext.Statements(text) {
		if !usesRows(statement) || insertsValues(statement) {
			continue
		}
		if why := garbling(statement); why != "" {
			lines = append(lines, noPlan(why))
			continue
		}
		steps, err := readRows[step](ctx, c, database, "EXPLAIN QUERY PLAN "+statement)
		if err != nil {
			lines = append(lines, fmt.Sprintf("no plan for the text without its values (%v)", err))
		}
		var slow []string
		for _, s := range steps {
			if remarkOn(s.Detail) != "" {
				slow = append(slow, s.Detail)
			}
		}
		if why := hiddenIndex(statement, slow, indexes); why != "" {
			lines = append(lines, noPlan(why))
			continue
		}
		depth := make(map[int]int)
		for _, s := range steps {
			depth[s.ID] = depth[s.Parent] + 1
			s.Detail = strings.Replace(s.Detail, schemaInPlans, "sqlite_schema", 1)
			lines = append(lines, strings.Repeat("  ", depth[s.Parent])+s.Detail+remarkOn(s.Detail))
		}
	}
	return strings.Join(lines, "\n")
}

// schemaInPlans is the name under which queries read sqlite_schema without its internal tables.
const schemaInPlans = "main." + sqlite.InternalPrefix + "_meta"

// scanOfNoTable matches the scans of constants, subqueries and virtual tables, for which an index is no remedy.
var scanOfNoTable = regexp.MustCompile(`^SCAN (\(|CONSTANT ROW|\d+[ -])| VIRTUAL TABLE `)

// remarkOn marks a step that an index could avoid.
func remarkOn(detail string) string {
	switch {
	case strings.Contains(detail, " USING AUTOMATIC "):
		return "  <- builds this index each time: create it"
	case strings.HasPrefix(detail, "SCAN ") && !scanOfNoTable.MatchString(detail):
		return "  <- may read all rows"
	case strings.HasPrefix(detail, "USE TEMP B-TREE"):
		return "  <- sorts the rows"
	}
	return ""
}

// keysWithoutIndex selects the foreign keys of which no column is the first one of an index or of the primary key.
const keysWithoutIndex = `
SELECT format('"%w"(%s)', t.name, group_concat(format('"%w"', k."from"), ', ')) AS child, k."table" AS parent
FROM sqlite_schema t, pragma_foreign_key_list(t.name) k WHERE t.type = 'table'
GROUP BY t.name, k.id HAVING NOT max(k."from" COLLATE nocase IN (
	SELECT c.name FROM pragma_index_list(t.name) i, pragma_index_info(i.name) c WHERE c.seqno = 0 AND c.name NOT NULL
	UNION SELECT name FROM pragma_table_info(t.name) WHERE pk = 1))
LIMIT 100`

func (c *caller) unindexedKeys(ctx context.Context, database string) (list []explained) {
	type key struct {
		Child  string `column:"child"`
		Parent string `column:"parent"`
	}
	keys, err := readRows[key](ctx, c, database, keysWithoutIndex)
	if err != nil {
		return []explained{{Database: database, Statement: "-- foreign keys", Plan: "not checked: " + err.Error()}}
	}
	for _, k := range keys {
		list = append(list, explained{
			Database: database, Statement: "-- foreign key without an index: " + k.Child,
			Plan: "each row that is deleted from " + sqltext.QuoteName(k.Parent) + " scans this table on every node",
		})
	}
	return list
}

// readRows executes a query on this node, with NULL for its parameters.
func readRows[T any](ctx context.Context, c *caller, database, query string) ([]T, error) {
	d, known := c.admin.databases.Lookup(database)
	if !known || c.bound && d.ID != c.session.Database().ID {
		return nil, model.ErrNoDatabase
	}
	e, err := c.admin.databases.Engine(d.ID)
	if err != nil {
		return nil, err
	}
	var sink structSink[T]
	args := wire.AppendRow(nil, make([]any, len(sqltext.Parameters(query))))
	_, err = e.Query(ctx, e.DecodeSessionValues(nil), query, args, &sink)
	return sink.list, err
}

// structSink implements read.Sink.
type structSink[T any] struct {
	columns []string
	list    []T
}

func (s *structSink[T]) Columns(columns []model.Column) error {
	for _, column := range columns {
		s.columns = append(s.columns, column.Name)
	}
	return nil
}

func (s *structSink[T]) Row(packed []byte) error {
	values, err := wire.DecodeRows(bytes.Clone(packed), len(s.columns), 1)
	if err != nil {
		return err
	}
	one, err := rows.Decode[T](s.columns, values[0])
	s.list = append(s.list, one)
	return err
}
