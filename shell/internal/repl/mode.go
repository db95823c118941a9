package repl

import (
	"bufio"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
)

// Modes are the output modes, as accepted by .mode and --format.
var Modes = []string{
	"box", "column", "csv", "excel", "html", "insert", "json", "jsonl", "line", "list", "markdown", "quote", "rawcsv",
	"table", "tabs",
}

// A renderer writes one result. The shell calls begin once, row for each row, and end once. The values of a row are
// valid only during the call.
type renderer interface {
	begin(columns []driver.Column)
	row(values []any)
	end()
}

// layout contains the output settings of the user and the properties of the output.
type layout struct {
	mode    string
	headers string // "on", "off", or "auto", which depends on the mode
	null    string // text for NULL; nullUnset selects the default of the mode
	table   string // for mode insert
	records string // "on", "off", or "auto", which prints a table that is too wide as records
	color   bool
	// beginsFile is set if the output is empty so far and no terminal.
	beginsFile bool

	separator string   // between the values of a row; "" selects the default of the mode
	optional  []string // columns that a table hides in this order, empty ones first, if it does not fit the terminal
	width     int      // of the terminal in columns; 0 if the output is not a terminal: rows are never wrapped
}

// nullUnset is a text that .nullvalue cannot set.
const nullUnset = "\x00"

// headed are the modes that print a line of column names by default.
var headed = []string{"box", "table", "column", "csv", "rawcsv", "excel", "tabs", "quote", "markdown", "html"}

func (l layout) header() bool {
	if l.headers == "auto" {
		return slices.Contains(headed, l.mode)
	}
	return l.headers == "on"
}

// nullText returns the text for NULL. Its default is NULL in modes for people, where it must differ from an empty text,
// and empty in modes for programs.
func (l layout) nullText() string {
	if l.null != nullUnset {
		return l.null
	}
	if l.tabular() {
		return "NULL"
	}
	return ""
}

// tabular reports whether the mode needs the widths of several rows before it can print the first one.
func (l layout) tabular() bool { return l.mode == "box" || l.mode == "table" || l.mode == "column" }

// isForPeople reports whether the output is a table on a terminal, which no script reads.
func (l layout) isForPeople() bool { return l.tabular() && l.width > 0 }

// renderer returns a new renderer of the current mode for a result of a statement.
func (l layout) renderer(w *bufio.Writer, sql string) renderer {
	if l.tabular() && isPlan(sql) {
		return &planRows{w: w}
	}
	switch l.mode {
	case "csv":
		return &separated{layout: l, w: w, field: l.csvField, comma: ","}
	case "rawcsv":
		return &separated{layout: l, w: w, field: l.rawCSVField, comma: ","}
	case "excel":
		return &excelRows{separated{layout: l, w: w, field: l.excelField, comma: ","}, l.beginsFile}
	case "tabs":
		return &separated{layout: l, w: w, field: plainText, comma: "\t"}
	case "list":
		return &separated{layout: l, w: w, field: plainText, comma: "|"}
	case "quote":
		return &separated{layout: l, w: w, field: quoteField, comma: ","}
	case "json":
		return &jsonRows{w: w, array: true}
	case "jsonl":
		return &jsonRows{w: w}
	case "line":
		return &lineRows{layout: l, w: w}
	case "insert":
		return &insertRows{layout: l, w: w}
	case "markdown":
		return &markdownRows{layout: l, w: w}
	case "html":
		return &htmlRows{layout: l, w: w}
	case "box", "table", "column":
		return &tableRows{layout: l, w: w}
	default:
		panic("unknown mode " + l.mode)
	}
}
