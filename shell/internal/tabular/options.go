package tabular

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Source returns the text of a file from its beginning. After an error, a reader must repeat it.
type Source func() io.Reader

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

// Options contains what is known about a file. Scan detects what has its zero value.
type Options struct {
	// Name is the name of the file in messages. Its extension decides where the content allows several readings.
	Name string
	// Table contains the columns of the table that receives the rows. It is empty if the table is created from the file.
	Table []Column

	Format    Format
	Separator string // one byte
	Header    Header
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

// Column is a column of a table.
type Column struct {
	Name string
	// Type is the declared type.
	Type string
	// Default is the expression of the default, as pragma_table_info returns it, or "".
	Default string
	// Key is set if the column belongs to the primary key.
	Key bool
}

func (c Column) typeHas(parts ...string) bool {
	declared := sqltext.FoldName(c.Type)
	for _, part := range parts {
		if strings.Contains(declared, part) {
			return true
		}
	}
	return false
}

func (c Column) integer() bool { return c.typeHas("int") }

// numeric reports whether the column is meant for numbers. SQLite gives every unknown type a numeric affinity, but columns such
// as DATE and UUID are meant for text.
func (c Column) numeric() bool {
	return c.integer() || !c.typeHas("char", "clob", "text", "blob") && c.typeHas("real", "floa", "doub", "num", "dec", "money", "bool")
}
