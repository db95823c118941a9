package policy

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/ucd"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Limits for the compilation of a statement. They are fixed and do not depend on the node, because every node compiles
// a committed entry and cannot interrupt it.
const (
	// maxExpansion (max_expansion) is the maximum number of tokens and columns that a statement uses from the schema.
	// SQLite compiles 100,000 in about 0.1 s.
	maxExpansion = 100_000
	// maxAlterExpansion (max_alter_expansion) is the maximum number of tokens and columns of all views and triggers for
	// ALTER TABLE, which compiles each of them.
	maxAlterExpansion = 500_000
	// MaxAggregates is the maximum number of aggregate functions in a statement. SQLite compares each of them with all
	// before it.
	MaxAggregates = 2000
)

// definitions estimates how much of the schema SQLite compiles for a statement. Each use of a view copies its whole
// definition, so a few views that use each other twice can expand to millions of tokens. The same applies to generated
// columns.
type definitions struct {
	conn *sqlite.Conn
	// maxTokens is the limit for the statements of this connection.
	maxTokens int
	// nested reports whether the content of a full-text table counts for each use of the table.
	nested bool
	// stamp identifies the schema of the following fields.
	stamp sqlite.SchemaStamp
	// expands reports whether the schema contains views or generated columns.
	expands bool
	// newest is the largest rowid of sqlite_schema in the main database.
	newest int64
	// byName contains tables and views by their names in lower case. It is nil until it is needed. generated contains
	// the sizes of generated columns. longest is the length of the longest name.
	byName    map[string]*definition
	generated map[string]int
	longest   int
}

// definition is a table or a view.
type definition struct {
	sql    string
	isView bool
	// written contains the triggers and indexes, which SQLite compiles for a write to the table.
	written []string
	// size is the number of tokens and columns that each use of a view or table compiles. writtenSize is that of
	// written.
	size, writtenSize int
	// columns is an upper limit for the number of columns that * expands to.
	columns  int
	measured bool
}

// check returns a *LimitError if a statement is too expensive to compile.
func (d *definitions) check(statement string, version uint32) error {
	if err := checkTokens(statement, d.maxTokens, version); err != nil {
		return err
	}
	if onlyNames(statement) {
		return nil
	}
	if nested := model.NestedLimits.In(version); nested != d.nested {
		d.nested, d.byName = nested, nil
	}
	if err := d.invalidate(); err != nil {
		return err
	}
	first := sqltext.First(statement)
	created := 0
	if first.Is("create") {
		created = total(generatedSizes(statement)) // SQLite compiles a SELECT of all columns of a new table
	}
	if created == 0 && !d.expands && !first.Is("alter") && !hasStar(statement) {
		return nil
	}
	if err := d.load(); err != nil {
		return err
	}
	size, _ := d.measure(statement, !first.Is("select", "values"))
	if add(size, created) > maxExpansion+len(statement) {
		return model.TooLarge("max_expansion", maxExpansion,
			"tokens and columns in the views, triggers, generated columns and * of one statement")
	}
	if first.Is("alter") && d.total() > maxAlterExpansion {
		return model.TooLarge("max_alter_expansion", maxAlterExpansion,
			"tokens and columns in all views and triggers, which ALTER TABLE compiles")
	}
	return nil
}

// onlyNames reports whether SQLite parses a statement without compiling it. This applies to DROP, and to new views and
// triggers, which are compiled when they are used.
func onlyNames(statement string) bool {
	s := sqltext.NewScanner(sqltext.Skip(statement))
	if s.Take("drop") {
		return true
	}
	if !s.Take("create") {
		return false
	}
	s.Take("temp", "temporary")
	return s.Take("view", "trigger")
}

func hasStar(text string) bool {
	if !strings.Contains(text, "*") {
		return false
	}
	s := sqltext.NewScanner(text)
	t := s.Next()
	for t.Kind != sqltext.End && t.Text != "*" {
		t = s.Next()
	}
	return t.Text == "*"
}

// invalidate discards the definitions if the schema has changed.
func (d *definitions) invalidate() error {
	if d.stamp == d.conn.SchemaStamp() {
		return nil
	}
	// A script that creates many tables would take quadratic time if each statement read all definitions.
	known := d.newest
	if d.expands || d.conn.HasTemporary() || !d.conn.SchemaStamp().Follows(d.stamp) {
		known = 0
	}
	d.expands, d.newest, d.byName, d.generated, d.longest = false, 0, nil, nil, 0
	for _, database := range model.Schemas(d.conn) {
		if err := d.findExpanding(database, known); err != nil {
			d.newest = 0
			return fmt.Errorf("looking for views and generated columns: %w", err)
		}
	}
	d.stamp = d.conn.SchemaStamp() // after the query, which may have loaded the schema
	return nil
}

// findExpanding sets d.expands and d.newest from the rows of sqlite_schema from a rowid on, or from all rows if it is
// 0.
func (d *definitions) findExpanding(database string, first int64) error {
	const expanding = "(type = 'view' OR type = 'table' AND sql LIKE '%(%as%(%)%)%')"
	sql := "SELECT rowid, " + expanding + ", type = 'view', sql FROM " + database + ".sqlite_schema WHERE " +
		"rowid >= ? AND (" + expanding + " OR rowid = (SELECT max(rowid) FROM " + database + ".sqlite_schema))"
	if first == 0 {
		first = math.MinInt64
	}
	return d.query(sql, func(stmt *sqlite.Stmt) error {
		if database == model.MainSchema {
			d.newest = max(d.newest, stmt.ColumnInt64(0))
		}
		d.expands = d.expands ||
			stmt.ColumnInt64(1) != 0 && (stmt.ColumnInt64(2) != 0 || len(virtualColumns(stmt.ColumnText(3))) > 0)
		return nil
	}, first)
}

// load reads and measures the definitions in the order of their names. The order affects the result if views use each
// other in a circle.
func (d *definitions) load() error {
	if d.byName != nil {
		return nil
	}
	named := make(map[string]*definition)
	for _, database := range model.Schemas(d.conn) {
		if err := d.read(database, named); err != nil {
			return fmt.Errorf("reading the definitions of tables and views: %w", err)
		}
	}
	d.byName, d.generated = named, make(map[string]int)
	for _, x := range named {
		if !x.isView {
			for name, size := range generatedSizes(x.sql) {
				d.generated[name], d.longest = max(d.generated[name], size), max(d.longest, len(name))
				x.size = add(x.size, size)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(named)) {
		d.define(named[name])
	}
	for _, x := range named {
		for _, sql := range x.written {
			size, _ := d.measure(sql, false)
			x.writtenSize = add(x.writtenSize, size)
		}
	}
	return nil
}

// read reads the definitions of a database. A temporary object and one of the main database can have the same name.
// Their definitions are combined, because a statement can use both.
func (d *definitions) read(database string, named map[string]*definition) error {
	sql := "SELECT tbl_name, type, sql FROM " + database + ".sqlite_schema WHERE sql IS NOT NULL"
	return d.query(sql, func(stmt *sqlite.Stmt) error {
		name, kind, sql := ucd.ToLower(stmt.ColumnText(0)), stmt.ColumnText(1), stmt.ColumnText(2)
		x := named[name]
		if x == nil {
			x = new(definition)
			named[name], d.longest = x, max(d.longest, len(name))
		}
		if kind == "trigger" || kind == "index" {
			x.written = append(x.written, sql)
		} else {
			x.sql, x.isView = x.sql+" "+sql, x.isView || kind == "view"
		}
		return nil
	})
}

// query reads definitions. The setting sql.max_value_bytes may be smaller than an existing one.
func (d *definitions) query(sql string, row func(*sqlite.Stmt) error, args ...any) error {
	length := d.conn.Limit(sqlite.LimitLength, model.LargestValue)
	defer d.conn.Limit(sqlite.LimitLength, length)
	return model.Query(d.conn, sql, row, args...)
}

// define measures a table or a view.
func (d *definitions) define(x *definition) {
	if x.measured {
		return
	}
	x.measured = true
	if !x.isView {
		x.columns = 1 + strings.Count(x.sql, ",")
		if d.nested && strings.HasPrefix(x.sql, " CREATE VIRTUAL TABLE ") {
			x.size, _ = d.measure(x.sql, false)
		}
		return
	}
	x.size, x.columns = d.measure(x.sql, false)
}

// measure returns the number of tokens in a text, including the tokens and columns that it uses from the schema, and an
// upper limit for the number of its columns. writes adds the triggers and indexes of the tables.
func (d *definitions) measure(text string, writes bool) (size, columns int) {
	star, inStar := false, 0
	columns = 1
	s := sqltext.NewScanner(text)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		size = add(size, 1)
		switch t.Text {
		case "*":
			star = true
		case ",":
			columns++
		}
		x, generated := d.lookup(t)
		size = add(size, generated)
		if x == nil {
			continue
		}
		d.define(x)
		size, inStar = add(size, x.size), add(inStar, x.columns)
		if writes {
			size = add(size, x.writtenSize)
		}
	}
	if star {
		size, columns = add(size, inStar), add(columns, inStar)
	}
	return size, columns
}

// lookup returns the table or view whose name equals a token, or nil, and the size of the generated column with this
// name.
func (d *definitions) lookup(t sqltext.Token) (x *definition, generated int) {
	if len(t.Text) > 2*d.longest+2 { // the name may be quoted and contain escaped quotes
		return nil, 0
	}
	name := columnName(t)
	return d.byName[name], d.generated[name]
}

// total returns the size of all views and triggers.
func (d *definitions) total() (size int) {
	for _, x := range d.byName {
		size = add(size, add(x.size, x.writtenSize))
	}
	return size
}

func total(sizes map[string]int) (sum int) {
	for _, size := range sizes {
		sum = add(sum, size)
	}
	return sum
}

// add returns the sum without an overflow. The size doubles with each view that uses another one twice.
func add(a, b int) int { return min(a+b, 1<<30) }
