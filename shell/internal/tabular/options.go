package tabular

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Format is the syntax of a file. The zero value lets the content decide.
type Format int

// The formats.
const (
	Separated Format = iota + 1
	JSON
)

// Header tells whether separated values begin with the names of their columns. The zero value lets the content decide.
type Header int

// The explicit values of Header.
const (
	WithHeader Header = iota + 1
	WithoutHeader
)

// Choice tells whether a file has a property. The zero value lets the content decide.
type Choice int

// The explicit values of Choice.
const (
	Yes Choice = iota + 1
	No
)

// Options contains what is known about a file. Scan detects what has its zero value.
type Options struct {
	// Name is the name of the file in messages. Its extension decides where the content allows several readings.
	Name string
	// Table contains the columns of the table that receives the rows. It is empty if the table is created from the file.
	Table []Column
	// Generated contains the folded names of its generated columns, which Table lacks.
	Generated []string

	Format    Format
	Separator string // one byte
	// OneColumn is set if each record is one value.
	OneColumn bool
	Header    Header
	// Quotes tells whether quotation marks enclose values, and Backslash whether a backslash escapes a character.
	Quotes, Backslash Choice
	// RowNames tells whether the header lacks the name of the first column.
	RowNames Choice
	// EmptyIsNull tells whether an empty value without quotation marks is NULL in a column of text.
	EmptyIsNull Choice
	// Types contains the types as which single columns are read. A new table gets them.
	Types []Column
	// Path selects the array or the object of a JSON file whose elements or members are the rows.
	Path string
	// ByColumns is set if the members of a JSON object are columns.
	ByColumns bool
	// Key is the name of the column for the keys of a JSON object.
	Key string
	// Decimal is the decimal separator of all columns: '.' or ','.
	Decimal byte
	// Skip is the number of records at the beginning that are no rows. The header of a new table follows them. That of an existing
	// table may be among them, so that an import can continue.
	Skip int64
	// Footer is the number of records at the end that are no rows, without the empty ones.
	Footer *int64
	// Null contains the texts that mean NULL.
	Null []string
	// Text keeps all values as they are written.
	Text bool
	// IgnoreExtra drops the values for which the table has no column.
	IgnoreExtra bool
}

// extension returns the extension of the file's name in lower case, without that of gzip.
func (o *Options) extension() string {
	return filepath.Ext(strings.TrimSuffix(sqltext.FoldName(o.Name), ".gz"))
}

// at returns a message about a line of the file.
func (o *Options) at(line int, format string, args ...any) string {
	return fmt.Sprintf("%s:%d: %s", o.Name, line, fmt.Sprintf(format, args...))
}

// errorAt returns an error about a line of the file.
func (o *Options) errorAt(line int, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %w", o.Name, line, fmt.Errorf(format, args...))
}

func (o *Options) creates() bool { return len(o.Table) == 0 }

// recordLimit returns the maximum size of a record in bytes. A blob needs two bytes of text for each of its own.
func (o *Options) recordLimit() int {
	if slices.ContainsFunc(o.Table, Column.binary) || slices.ContainsFunc(o.Types, Column.binary) {
		return 2 * maxRecord
	}
	return maxRecord
}

// checkFlags refuses the flags that have no meaning for a format.
func (o *Options) checkFlags(format Format) error {
	switch {
	case format == JSON && (o.Footer != nil || o.Quotes != 0 || o.Backslash != 0 || o.RowNames != 0 || o.OneColumn):
		return fmt.Errorf("%s contains JSON, which has no footer and no choice of quoting: leave out these flags",
			o.Name)
	case format == Separated && (o.Path != "" || o.ByColumns || o.Key != ""):
		return fmt.Errorf("%s is read as separated values, but --path, --key and --by-columns are for JSON", o.Name)
	}
	return nil
}
