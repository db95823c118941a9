package tabular

import (
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
)

// Plan describes how a file becomes rows.
type Plan struct {
	// Columns are the columns that receive values: some or all of the existing table, or those of the new one.
	Columns []Column
	// Before is the number of records before the first row.
	Before int64
	// Warnings name the file and a line.
	Warnings []string

	options Options
	format  Format
	fields  []*field
	last    int64 // the number of the last record that is a row
	rows    int64

	// For separated values:
	dialect dialect
	top
	blanks int64

	// For JSON:
	array   bool
	members map[string]*field // by their names as they are written
}

// Row is a row of the file.
type Row struct {
	// Values has a nil, int64, float64, string or Default for each of [Plan.Columns]. It is valid until the next row.
	Values []any
	Line   int
	Record int64
}

// Default is the value of a column that a row does not mention, if the column has a default. It contains [Column.Default].
type Default string

// Scan reads a whole file and returns how to load it.
func Scan(source Source, options Options) (*Plan, error) {
	sample, err := io.ReadAll(io.LimitReader(source(), sampleSize))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", options.Name, err)
	}
	p := &Plan{options: options, format: options.detectFormat(sample), Before: options.Skip}
	if p.format == JSON {
		err = p.scanJSON(source)
	} else {
		err = p.scanSeparated(source, sample)
	}
	if err == nil {
		err = p.decideColumns()
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// Rows yields the rows of the file that Scan has read. An error is the last element. It means that the file has changed or
// cannot be read any more.
func (p *Plan) Rows(source Source) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		read := p.separatedRows
		if p.format == JSON {
			read = p.jsonRows
		}
		rows := int64(0)
		err := read(source, func(row Row) error {
			if rows++; !yield(row, nil) {
				return io.EOF
			}
			return nil
		})
		if err == nil && rows != p.rows {
			err = p.changed()
		}
		if err != nil && err != io.EOF {
			yield(Row{}, err)
		}
	}
}

func (p *Plan) changed() error {
	return fmt.Errorf("%s has changed during the import", p.options.Name)
}

func (p *Plan) warn(line int, format string, args ...any) {
	p.Warnings = append(p.Warnings, p.options.at(line, format, args...))
}

func (p *Plan) isNull(cell string) bool {
	return len(p.options.Null) > 0 && slices.Contains(p.options.Null, strings.TrimSpace(cell))
}

// Summary returns one line with what was found.
func (p *Plan) Summary() string {
	var facts, types, commas, groups []string
	switch {
	case p.format == Separated:
		facts = p.separatedFacts()
	case p.array:
		facts = []string{"a JSON array"}
	default:
		facts = []string{"JSON Lines"}
	}
	for _, f := range p.fields {
		if f.decimal == ',' && (f.comma.found() || f.commaOrGroup.found() || f.pointOrGroup.found()) {
			commas = append(commas, f.name)
		} else if f.decimal == '.' && f.commaOrGroup.found() {
			groups = append(groups, f.name)
		}
	}
	if len(commas) > 0 {
		facts = append(facts, "decimal commas in "+quoteAll(commas))
	}
	if len(groups) > 0 {
		facts = append(facts, "commas between thousands in "+quoteAll(groups))
	}
	if absent := p.absent(); len(absent) > 0 && p.rows > 0 {
		facts = append(facts, "defaults for "+quoteAll(absent))
	}
	if p.creates() {
		for _, column := range p.Columns {
			types = append(types, strings.TrimSpace(fmt.Sprintf("%.40s %s", column.Name, column.Type)))
		}
		facts = append(facts, "new table ("+list(types)+")")
	}
	return strings.Join(facts, ", ")
}

// counted returns a number with its noun in singular or plural.
func counted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
