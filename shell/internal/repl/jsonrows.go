package repl

import (
	"bufio"
	"fmt"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/driver"
)

// jsonRows renders the modes json, one array of objects for each result, and jsonl, one object for each line.
type jsonRows struct {
	w     *bufio.Writer
	array bool
	names [][]byte // each with its colon
	rows  int
	line  []byte
}

func (r *jsonRows) begin(columns []driver.Column) {
	for _, name := range distinctNames(columns) {
		r.names = append(r.names, append(appendJSONString(nil, name), ':'))
	}
	if r.array {
		r.w.WriteByte('[')
	}
}

func (r *jsonRows) row(values []any) {
	r.line = r.line[:0]
	if r.array && r.rows > 0 {
		r.line = append(r.line, ",\n"...)
	}
	r.rows++
	r.line = append(r.line, '{')
	for i, v := range values {
		if i > 0 {
			r.line = append(r.line, ',')
		}
		r.line = appendJSON(append(r.line, r.names[i]...), v)
	}
	r.line = append(r.line, '}')
	if !r.array {
		r.line = append(r.line, '\n')
	}
	r.w.Write(r.line)
}

func (r *jsonRows) end() {
	if r.array {
		r.w.WriteString("]\n")
	}
}

// check returns an error if the next row has a text that JSON cannot represent.
func (r *jsonRows) check(columns []driver.Column, values []any) error {
	for i, v := range values {
		if text, is := v.(string); is && !utf8.ValidString(text) {
			return fmt.Errorf("column %q of row %d has text that is not UTF-8, which JSON cannot represent: "+
				"the mode insert and a dump keep its bytes, and CAST(… AS BLOB) shows them in hexadecimal", columns[i].Name, r.rows+1)
		}
	}
	return nil
}

// distinctNames numbers the repetitions of a name as the console does, because parsers keep one value for each key.
func distinctNames(columns []driver.Column) (names []string) {
	taken, last := map[string]bool{}, map[string]int{} // last has the number of the newest repetition
	for _, column := range columns {
		taken[column.Name] = true
	}
	for _, column := range columns {
		name := column.Name
		for last[column.Name]++; last[column.Name] > 1; last[column.Name]++ {
			if name = fmt.Sprintf("%s_%d", column.Name, last[column.Name]); !taken[name] {
				break
			}
		}
		taken[name] = true
		names = append(names, name)
	}
	return names
}
