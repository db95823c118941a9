package repl

import (
	"bufio"
	"cmp"
	"fmt"
	"html"
	"regexp"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// The renderers in this file print each row when it arrives and do not store it. bufio.Writer keeps errors until the
// shell flushes it.

// separated renders the modes csv, tabs, list and quote: values with a separator.
type separated struct {
	layout
	w     *bufio.Writer
	field func(v any, null string) string
	comma string // the separator, unless .separator has set another one
}

func (r *separated) begin(columns []driver.Column) {
	if !r.header() {
		return
	}
	for i, column := range columns {
		r.put(i, column.Name)
	}
	r.w.WriteByte('\n')
}

func (r *separated) row(values []any) {
	for i, v := range values {
		r.put(i, v)
	}
	r.w.WriteByte('\n')
}

func (r *separated) put(i int, v any) {
	if i > 0 {
		r.w.WriteString(cmp.Or(r.separator, r.comma))
	}
	r.w.WriteString(r.field(v, r.nullText()))
}

func (r *separated) end() {}

// quoteField returns an SQL literal, whatever .nullvalue is.
func quoteField(v any, _ string) string { return sqlLiteral(v) }

// csvField quotes a field as RFC 4180 requires. A blob is written as in SQL. It also quotes the texts that would
// otherwise look like NULL or a blob.
func (l layout) csvField(v any, null string) string {
	switch v := v.(type) {
	case []byte:
		return l.rawCSVField(blobLiteral(v), null)
	case string:
		if strings.HasPrefix(v, "X'") && blobForm.MatchString(v) {
			return csvQuoted(v)
		}
	}
	return l.rawCSVField(v, null)
}

// rawCSVField quotes a field as RFC 4180 requires. A blob is written as its bytes.
func (l layout) rawCSVField(v any, null string) string {
	if v == nil {
		return null
	}
	field := plainText(v, null)
	if field == "" || hasCSVSyntax(field) || l.separator != "" && strings.Contains(field, l.separator) {
		return csvQuoted(field)
	}
	return field
}

// hasCSVSyntax reports whether a field has a comma, a quote or a line end. strings.ContainsAny is several times slower.
func hasCSVSyntax(field string) bool {
	return strings.Contains(field, ",") || strings.Contains(field, `"`) || strings.Contains(field, "\n") ||
		strings.Contains(field, "\r")
}

var blobForm = regexp.MustCompile(`^X'([[:xdigit:]]{2})*'$`)

func csvQuoted(field string) string { return `"` + strings.ReplaceAll(field, `"`, `""`) + `"` }

// lineRows renders the mode line: one value for each line with aligned names, and an empty line between rows.
type lineRows struct {
	layout
	w     *bufio.Writer
	names []string // padded
	rows  int
}

func (r *lineRows) begin(columns []driver.Column) {
	widest := 5 // minimum width, as in sqlite3
	for _, column := range columns {
		name := visibleText(column.Name, "")
		r.names = append(r.names, name)
		widest = max(widest, text.StringWidthWithoutEscSequences(name))
	}
	for i, name := range r.names {
		r.names[i] = strings.Repeat(" ", widest-text.StringWidthWithoutEscSequences(name)) + name
	}
}

func (r *lineRows) row(values []any) {
	r.record(func(i int) string { return visibleText(values[i], r.nullText()) })
}

// record writes a row whose i-th value has the text shown(i).
func (r *lineRows) record(shown func(i int) string) {
	if r.rows > 0 {
		r.w.WriteByte('\n')
	}
	r.rows++
	for i, name := range r.names {
		fmt.Fprintf(r.w, "%s = %s\n", name, shown(i))
	}
}

func (r *lineRows) end() {}

// insertRows renders the mode insert: statements that insert the rows into another table. NULL is always NULL, whatever
// .nullvalue is.
type insertRows struct {
	layout
	w      *bufio.Writer
	prefix string
}

func (r *insertRows) begin(columns []driver.Column) {
	r.prefix = "INSERT INTO " + sqltext.QuoteName(r.table)
	if r.header() {
		names := make([]string, len(columns))
		for i, column := range columns {
			names[i] = sqltext.QuoteName(column.Name)
		}
		r.prefix += "(" + strings.Join(names, ",") + ")"
	}
	r.prefix += " VALUES("
}

func (r *insertRows) row(values []any) {
	r.w.WriteString(r.prefix)
	for i, v := range values {
		if i > 0 {
			r.w.WriteByte(',')
		}
		r.w.WriteString(sqlLiteral(v))
	}
	r.w.WriteString(");\n")
}

func (r *insertRows) end() {}

// htmlRows renders the mode html: one table for each result.
type htmlRows struct {
	layout
	w *bufio.Writer
}

func (r *htmlRows) begin(columns []driver.Column) {
	r.w.WriteString("<table>\n")
	if !r.header() {
		return
	}
	r.w.WriteString("<tr>")
	for _, column := range columns {
		r.cell("th", column.Name)
	}
	r.w.WriteString("</tr>\n")
}

func (r *htmlRows) row(values []any) {
	r.w.WriteString("<tr>")
	for _, v := range values {
		r.cell("td", v)
	}
	r.w.WriteString("</tr>\n")
}

func (r *htmlRows) cell(tag string, v any) {
	fmt.Fprintf(r.w, "<%s>%s</%s>", tag, html.EscapeString(visibleText(v, r.nullText())), tag)
}

func (r *htmlRows) end() { r.w.WriteString("</table>\n") }

// isPlan reports whether the result of a statement is a query plan.
func isPlan(sql string) bool {
	s := sqltext.NewScanner(sql)
	return s.Next().Is("explain") && s.Next().Is("query")
}

// planRows renders the result of EXPLAIN QUERY PLAN as a tree, as sqlite3 does. Its columns are id, parent, notused and
// detail.
type planRows struct {
	w     *bufio.Writer
	steps []planStep
}

type planStep struct {
	id, parent any
	detail     string
}

func (r *planRows) begin([]driver.Column) { r.w.WriteString("QUERY PLAN\n") }

func (r *planRows) row(values []any) {
	r.steps = append(r.steps, planStep{values[0], values[1], visibleText(values[3], "")})
}

func (r *planRows) end() { r.print(r.steps, int64(0), "") }

// print writes those of the steps that are below a parent. A step follows its parent.
func (r *planRows) print(steps []planStep, parent any, indent string) {
	last := len(steps) - 1
	for last >= 0 && steps[last].parent != parent {
		last--
	}
	for i, step := range steps[:last+1] {
		if step.parent != parent {
			continue
		}
		branch, below := "|--", "|  "
		if i == last {
			branch, below = "`--", "   "
		}
		r.w.WriteString(indent + branch + step.detail + "\n")
		r.print(steps[i+1:], step.id, indent+below)
	}
}
