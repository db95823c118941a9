package tabular

import (
	"errors"
	"fmt"
	"io"
	"slices"
)

// findElements names the elements of records that are arrays: by a list of names beside them, by the first record, or
// by their position.
func (j *jsonFile) findElements(source Source) error {
	records, err := j.firstArrays(source)
	o := &j.options
	fits := func(r record) bool { return len(r.cells) == len(j.layout.names) }
	if !slices.ContainsFunc(records, fits) || o.Header != 0 {
		j.layout.names = nil
	}
	switch {
	case err != nil:
		return err
	case len(records) == 0 && o.Header != 0:
		return fmt.Errorf("%s contains JSON objects, which have no header: leave out --header and --no-header", o.Name)
	case len(records) == 0:
		return nil
	}
	first := records[0]
	found := judge(first, records[1:])
	names := found == isHeader || found == mayBeHeader || found == undecided && !slices.Contains(first.marks, plainCell)
	switch {
	case j.layout.names != nil:
		j.elements = columnNames(j.layout.names)
	case o.Header == WithHeader, o.Header == 0 && j.table.match(first).isHeader(),
		o.Header == 0 && j.creates() && names:
		j.elements, j.header = columnNames(first.cells), first.number
		j.assumed = found != isHeader && j.creates() && o.Header == 0
		j.Before = max(j.Before, j.header)
	case o.Header == 0 && j.creates():
		return o.ambiguous(first.line, "the first array looks like a row and not like a header",
			readingOf("--no-header", records), headedReading("--header", records))
	case o.Header == 0 && (found == isHeader || found == mayBeHeader) && first.number > o.Skip:
		return o.ambiguous(first.line, "the first array looks like a header, "+
			"but does not name the columns of the table",
			readingOf(fmt.Sprint("--skip ", first.number), records[1:]), readingOf("--no-header", records))
	case j.creates():
		for i := range max(usualWidth(records), len(first.cells)) {
			j.elements = append(j.elements, fmt.Sprint("c", i+1))
		}
	default:
		for _, column := range o.Table {
			j.elements = append(j.elements, column.Name)
		}
	}
	for _, name := range j.elements {
		if _, err := j.fieldOf(name, first.line); err != nil {
			return o.errorAt(first.line, "%w", err)
		}
	}
	return nil
}

// firstArrays returns the first records as cells, if they are arrays. Values that are no texts are not quoted.
func (j *jsonFile) firstArrays(source Source) (records []record, err error) {
	size := 0
	_, err = j.options.walk(source, j.layout, func(o object) error {
		if o.skipped != "" || o.positional && len(o.members) == 0 || j.creates() && o.number <= j.options.Skip {
			return nil
		}
		if !o.positional || len(records) == headRecords || size > sampleSize && len(records) > 2 {
			return io.EOF
		}
		r := record{line: o.line, number: o.number}
		for _, m := range o.members {
			cell, mark := string(m.value), plainCell
			if m.value[0] == '"' {
				cell, mark = jsonString(m.value), quotedCell
			} else if m.value[0] == 'n' {
				cell, mark = "", nullCell
			}
			r.cells, r.marks, size = append(r.cells, cell), append(r.marks, mark), size+len(cell)
		}
		records = append(records, r)
		return nil
	})
	return classified(records), err
}

// membersOf returns the members of a record. The elements of an array get their names.
func (j *jsonFile) membersOf(o object) ([]member, error) {
	switch {
	case !o.positional:
		return o.members, nil
	case j.elements == nil:
		path := pathText(append(slices.Clone(j.layout.path), fmt.Sprint(o.number-1)))
		return nil, errors.New("the value is an array among objects: if it contains the rows, use --path " +
			argument(path))
	case len(o.members) > len(j.elements) && !j.options.IgnoreExtra:
		return nil, fmt.Errorf("the array has more elements than the %s, and %.40s is left over: "+
			"use --ignore-extra to drop the last ones",
			counted(int64(len(j.elements)), "column"), o.members[len(j.elements)].value)
	}
	members := o.members[:min(len(o.members), len(j.elements))]
	for i := range members {
		members[i].name = j.elements[i]
	}
	return members, nil
}
