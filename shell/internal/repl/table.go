package repl

import (
	"bufio"
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/rsqld/rsqld/db/driver"
)

// chunkRows is the number of rows that the modes box, table and column measure at once. A longer result is printed as
// several tables with a header each, which bounds the memory and shows the first rows early.
const chunkRows = 2000

// chunkBytes is the size in bytes at which a chunk is printed even if it has fewer rows.
const chunkBytes = 8 << 20

// DefaultMaxBytes is the default limit for the text of one result in the modes box, table and column, in bytes.
// .maxbytes changes it. The other modes have no limit.
const DefaultMaxBytes = 64 << 20

// answerTooLong returns the error of a result that exceeds the limit of .maxbytes.
func answerTooLong(mode string, limit int64) error {
	return fmt.Errorf("too_large: the result has more than %d bytes, the shell's limit in mode %s: "+
		"use .mode csv, list or jsonl, which have no limit, add a LIMIT clause, or raise the limit with .maxbytes", limit, mode)
}

// minWrap is the minimum width in terminal columns to which a column is reduced. Columns with numbers are not reduced.
const minWrap = 20

// fairWrap is the width to which statements may be wrapped before a table hides a column.
const fairWrap = 30

// hidden is the width of a column that is not printed.
const hidden = -1

// tableRows renders the modes box, table and column. If the rows do not fit the terminal, it prints them as records, as
// the mode line does.
type tableRows struct {
	layout
	w       *bufio.Writer
	columns []driver.Column
	chunk   []table.Row
	bytes   int    // size of the chunk's text
	total   int64  // size of the text of all rows
	numbers []bool // whether column i of the chunk has only numbers and NULLs
	chunks  int
	records *lineRows // nil while rows are printed as a table
}

func (r *tableRows) begin(columns []driver.Column) {
	r.columns = columns
	r.reset()
}

func (r *tableRows) reset() {
	r.chunk, r.bytes = r.chunk[:0], 0
	r.numbers = slices.Repeat([]bool{true}, len(r.columns))
}

func (r *tableRows) row(values []any) {
	row := make(table.Row, len(values))
	for i, v := range values {
		shown := r.cell(v)
		row[i] = shown
		r.bytes += len(shown)
		r.total += int64(len(shown))
		switch v.(type) {
		case nil, int64, float64:
		default:
			r.numbers[i] = false
		}
	}
	r.chunk = append(r.chunk, row)
	if len(r.chunk) >= chunkRows || r.bytes >= chunkBytes {
		r.print()
	}
}

func (r *tableRows) cell(v any) string {
	if seconds, is := v.(float64); is && r.width > 0 && len(r.optional) > 0 { // a list of the cluster on a terminal
		return fmt.Sprintf("%.3f", seconds)
	}
	shown := strings.ReplaceAll(visibleText(v, r.nullText()), "\t", "    ")
	if v == nil && r.color && shown != "" {
		return text.Faint.Sprint(shown)
	}
	return shown
}

func (r *tableRows) end() {
	if len(r.chunk) > 0 || r.chunks == 0 {
		r.print()
	}
}

// print writes the chunk as one table or as records.
func (r *tableRows) print() {
	widths, fits := r.widths()
	if r.records == nil && (r.layout.records == "on" || !fits && r.layout.records == "auto") {
		r.records = &lineRows{layout: r.layout, w: r.w}
		r.records.begin(r.columns)
	}
	if r.records == nil {
		r.printTable(widths)
	} else {
		for _, row := range r.chunk {
			r.records.record(func(i int) string { return row[i].(string) })
		}
	}
	r.chunks++
	r.reset()
}

// printTable writes the chunk as one table. It aligns numbers to the right.
func (r *tableRows) printTable(widths []int) {
	t := table.NewWriter()
	t.SetStyle(tableStyle(r.mode))
	if r.mode == "column" {
		t.SuppressTrailingSpaces()
	}
	header := make(table.Row, len(r.columns))
	configs := make([]table.ColumnConfig, len(r.columns))
	for i, column := range r.columns {
		header[i] = visibleText(column.Name, "")
		configs[i] = table.ColumnConfig{Number: i + 1, Hidden: widths[i] == hidden, WidthMax: max(0, widths[i]), WidthMaxEnforcer: Wrap}
		if r.numbers[i] {
			configs[i].Align, configs[i].AlignHeader = text.AlignRight, text.AlignRight
		}
	}
	t.SetColumnConfigs(configs)
	if r.header() {
		t.AppendHeader(header)
	}
	t.AppendRows(r.chunk)
	if rendered := t.Render(); rendered != "" {
		r.w.WriteString(rendered)
		r.w.WriteByte('\n')
	}
}

func tableStyle(mode string) table.Style {
	style := table.StyleRounded
	switch mode {
	case "table":
		style = table.StyleDefault
	case "column":
		style = table.StyleDefault
		style.Box.PaddingLeft, style.Box.PaddingRight = "", "  "
		style.Box.MiddleSeparator = "-"
		style.Options = table.OptionsNoBorders
		style.Options.SeparateHeader = true
		style.Options.SeparateColumns = false
	}
	style.Format.Header, style.Format.Row = text.FormatDefault, text.FormatDefault
	return style
}

// widths returns the maximum width of each column, in terminal columns, so that the table fits the terminal, and whether
// it fits. It hides optional columns as long as wrapping statements is not enough, and then reduces the widest columns.
// 0 means no limit. Without a terminal, a table fits if its padded text, which is built in memory, is not too large.
func (r *tableRows) widths() (limits []int, fits bool) {
	limits = make([]int, len(r.columns))
	natural, total := r.natural()
	if r.width <= 0 {
		return limits, int64(total)*r.lines() <= DefaultMaxBytes // each line is padded to the widest one
	}
	order := r.dispensable()
	for n, i := range order {
		wrap := fairWrap
		if n == len(order)-1 { // the most useful one goes only if the table would not fit
			wrap = minWrap
		}
		if total-r.savedByWrapping(natural, wrap) > r.width {
			total -= natural[i] + 3
			natural[i], limits[i] = 0, hidden
		}
	}
	for total > r.width {
		widest := -1
		for i := range natural {
			if !r.numbers[i] && natural[i] > minWrap && (widest < 0 || natural[i] > natural[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			return limits, false
		}
		cut := min(total-r.width, max(1, (natural[widest]-minWrap)/2))
		natural[widest] -= cut
		total -= cut
		limits[widest] = natural[widest]
	}
	return limits, true
}

// savedByWrapping returns by how much a table becomes narrower if its statements are wrapped at a width.
func (r *tableRows) savedByWrapping(widths []int, wrap int) (saved int) {
	for i, width := range widths {
		if strings.HasSuffix(r.columns[i].Name, "statement") {
			saved += max(0, width-wrap)
		}
	}
	return saved
}

// lines returns the height of the chunk if nothing is wrapped.
func (r *tableRows) lines() (lines int64) {
	for _, row := range r.chunk {
		breaks := 0
		for _, cell := range row {
			breaks = max(breaks, strings.Count(cell.(string), "\n"))
		}
		lines += int64(breaks) + 1
	}
	return lines
}

// dispensable returns the indexes of the optional columns in the order in which they are hidden: empty ones first.
func (r *tableRows) dispensable() []int {
	var empty, filled []int
	for _, name := range r.optional {
		switch i := slices.IndexFunc(r.columns, func(c driver.Column) bool { return c.Name == name }); {
		case i < 0:
		case slices.ContainsFunc(r.chunk, func(row table.Row) bool { return row[i] != "" }):
			filled = append(filled, i)
		default:
			empty = append(empty, i)
		}
	}
	return append(empty, filled...)
}

// natural returns the width of each column and of the whole table if nothing is wrapped.
func (r *tableRows) natural() (widths []int, total int) {
	widths, total = make([]int, len(r.columns)), 1
	for i, column := range r.columns {
		if r.header() {
			widths[i] = text.LongestLineLen(visibleText(column.Name, ""))
		}
		for _, row := range r.chunk {
			widths[i] = max(widths[i], text.LongestLineLen(row[i].(string)))
		}
		total += widths[i] + 3
	}
	return widths, total
}
