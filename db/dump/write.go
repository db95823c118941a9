package dump

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Options are the options of Write.
type Options struct {
	// Tables are patterns as for LIKE. Without patterns, Write writes all tables.
	Tables []string
	// Comment is written as the first line.
	Comment string
}

// Write writes the database that a connection sees as a script. It returns the cause of ctx when ctx ends.
func Write(ctx context.Context, conn *sqlite.Conn, to io.Writer, o Options) error {
	schema, err := Read(conn, o.Tables...)
	if err != nil {
		return err
	}
	w := &writer{ctx: ctx, conn: conn, out: bufio.NewWriterSize(to, 64<<10), whole: len(o.Tables) == 0}
	if o.Comment != "" {
		w.line("-- " + o.Comment)
	}
	w.line("PRAGMA foreign_keys=OFF;")
	w.line("BEGIN TRANSACTION;")
	if err := w.schema(schema); err != nil {
		return fmt.Errorf("writing a dump: %w", err)
	}
	w.line("COMMIT;")
	return w.out.Flush()
}

// writer writes one script. After an error out returns it for all further writes and for Flush.
type writer struct {
	ctx   context.Context
	conn  *sqlite.Conn
	out   *bufio.Writer
	row   []byte // buffer for one line
	whole bool   // all tables are written
}

func (w *writer) line(texts ...string) {
	for _, text := range texts {
		w.out.WriteString(text)
		w.out.WriteByte('\n')
	}
}

// Ended returns a statement of the schema with its semicolon. The text of a view or a trigger in the schema may end
// inside of a comment.
func Ended(sql string) string {
	s := sqltext.NewScanner(sql)
	last := s.Token()
	for t := last; t.Kind != sqltext.End; t = s.Token() {
		last = t
	}
	return sql + last.Closing() + ";"
}

func (w *writer) schema(s *Schema) error {
	first := slices.IndexFunc(s.Tables, func(t Table) bool { return t.Kind != Ordinary })
	if first < 0 {
		first = len(s.Tables)
	}
	for i := range s.Tables[:first] {
		if err := w.table(&s.Tables[i]); err != nil {
			return err
		}
	}
	if err := w.sequences(s.Tables[:first]); err != nil {
		return err
	}
	for _, o := range slices.Concat(s.Indexes, s.Views) {
		w.line(Ended(o.SQL))
	}
	for i := range s.Tables[first:] {
		if err := w.virtual(&s.Tables[first+i]); err != nil {
			return err
		}
	}
	for _, o := range s.Triggers {
		w.line(Ended(o.SQL))
	}
	if w.whole {
		w.line(s.header()...)
	}
	return nil
}

// header returns the statements for the values that belong to no table.
func (s *Schema) header() (statements []string) {
	if s.UserVersion != 0 {
		statements = append(statements, fmt.Sprintf("PRAGMA user_version=%d;", s.UserVersion))
	}
	if s.ApplicationID != 0 {
		statements = append(statements, fmt.Sprintf("PRAGMA application_id=%d;", s.ApplicationID))
	}
	if s.Analyzed {
		statements = append(statements, "ANALYZE;")
	}
	return statements
}

func (w *writer) table(t *Table) error {
	w.line(Ended(t.SQL))
	return w.rows(t)
}

// rows writes an INSERT for each row.
func (w *writer) rows(t *Table) error {
	into := t.into() + " VALUES("
	err := t.Rows(w.ctx, w.conn, func(row *sqlite.Stmt) error {
		w.row = append(w.row[:0], into...)
		for i := range t.Columns {
			if i > 0 {
				w.row = append(w.row, ',')
			}
			w.row = appendLiteral(w.row, row.Column(i))
		}
		w.row = append(w.row, ");\n"...)
		_, err := w.out.Write(w.row)
		return err
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", t.Name, err)
	}
	return nil
}

// sequences writes the counters of AUTOINCREMENT.
func (w *writer) sequences(tables []Table) error {
	return Sequences(w.conn, tables, func(table string, value sqlite.Value) error {
		w.line(SetSequence(table, value)...)
		return nil
	})
}

// SetSequence returns the statements that set the counter of a table.
func SetSequence(table string, value sqlite.Value) []string {
	name := QuoteText(table)
	return []string{
		"DELETE FROM sqlite_sequence WHERE name=" + name + ";",
		"INSERT INTO sqlite_sequence VALUES(" + name + "," + string(appendLiteral(nil, value)) + ");",
	}
}

// Sequences calls visit for the AUTOINCREMENT counter of each table that has one.
func Sequences(conn *sqlite.Conn, tables []Table, visit func(table string, value sqlite.Value) error) error {
	kept, err := exists(conn, "sqlite_sequence")
	if err != nil || !kept {
		return err
	}
	names := make(map[string]bool)
	for i := range tables {
		names[strings.ToLower(tables[i].Name)] = true
	}
	return query(conn, "SELECT name, seq FROM sqlite_sequence ORDER BY rowid", func(row *sqlite.Stmt) error {
		if name := row.ColumnText(0); names[strings.ToLower(name)] {
			return visit(name, row.Column(1))
		}
		return nil
	})
}

// virtual writes a virtual table.
func (w *writer) virtual(t *Table) error {
	fidelity, err := t.FindTexts(w.ctx, w.conn)
	if err != nil {
		return err
	}
	if fidelity != Same {
		return w.shadows(t)
	}
	w.line(Ended(t.SQL))
	name := sqltext.QuoteName(t.Name)
	for _, c := range t.Config {
		w.line(fmt.Sprintf("INSERT INTO %s(%s, rank) VALUES(%s,%s);", name, name, c[0], c[1]))
	}
	rebuilds := t.rebuilds && w.whole // other dumps may lack the content
	if rebuilds {
		content, _ := moduleArguments(t.SQL).value("content")
		err := query(w.conn, "EXPLAIN SELECT * FROM main."+sqltext.QuoteName(content), func(row *sqlite.Stmt) error {
			rebuilds = rebuilds && row.ColumnText(1) != "VOpen" // 'rebuild' cannot read virtual tables
			return nil
		})
		if err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	switch {
	case rebuilds:
		w.line(fmt.Sprintf("INSERT INTO %s(%s) VALUES('rebuild');", name, name))
	case t.Kind != Foreign:
		return w.rows(t)
	}
	return nil
}

// shadows writes the shadow tables of an FTS5 table. It inserts the table itself as a row of the schema, because
// CREATE VIRTUAL TABLE would create the shadow tables.
func (w *writer) shadows(t *Table) error {
	w.line("PRAGMA writable_schema=ON;", t.schemaRow())
	for i := range t.shadows {
		if err := w.table(&t.shadows[i]); err != nil {
			return err
		}
	}
	w.line("PRAGMA writable_schema=RESET;") // also reads the schema again
	return nil
}
