package tabular

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Bounds of the search for the rows in one object, which needs the same memory for a file of any size.
const (
	outlineDepth  = 8
	outlineNames  = 64
	outlineTables = 8
)

// outline describes an array or an object without its values.
type outline struct {
	object bool
	count  int64
	names  []string // the first names of an object, or the texts of an array of names
	// kind is the first byte of all values that are not null, with '0' for numbers and 't' for booleans. It is 0 if
	// there are none, and '?' if they differ.
	kind   byte
	digits bool // all names are numbers
	tables []table
	// list is the first array of plain values, and onlyList reports that nothing stands beside it.
	list     jsonLayout
	onlyList bool
}

// table is a place that may contain the rows of a file.
type table struct {
	jsonLayout
	// weak is set if its object may as well be one row.
	weak bool
}

func (o *outline) addKind(first byte) {
	switch {
	case first == 'n' || first == 'N':
		return
	case first == 'f':
		first = 't'
	case !strings.Contains(`{["t`, string(first)):
		first = '0'
	}
	if o.kind != 0 && o.kind != first {
		first = '?'
	}
	o.kind = first
}

// kinship compares the containers that are the members of one object.
type kinship struct {
	first   outline
	count   int64
	names   map[string]bool
	related int64 // objects that share a name with earlier ones
	holders int64 // members that contain tables
	// uneven is set if their sizes or names differ, mixed if one has values of several kinds, and varied if the kinds
	// of two differ.
	uneven, mixed, varied bool
}

func (k *kinship) add(inner outline) {
	if k.count++; k.count == 1 {
		k.first, k.names = inner, map[string]bool{}
	}
	if slices.ContainsFunc(inner.names, func(name string) bool { return k.names[name] }) {
		k.related++
	}
	for _, name := range inner.names[:max(0, min(len(inner.names), 4*outlineNames-len(k.names)))] {
		k.names[name] = true
	}
	if len(inner.tables) > 0 {
		k.holders++
	}
	k.uneven = k.uneven || inner.count != k.first.count || inner.object && !slices.Equal(inner.names, k.first.names)
	k.mixed = k.mixed || inner.kind == '?' || inner.kind == '{' || inner.kind == '['
	k.varied = k.varied || inner.kind != 0 && k.first.kind != 0 && inner.kind != k.first.kind
}

// outlineArray consumes an array at a path.
func (j *jsonReader) outlineArray(path []string) (o outline, err error) {
	named := slices.Contains([]string{"columns", "fields", "header", "headers"}, path[len(path)-1])
	nested := false
	err = j.each(func(_ string, first byte) error {
		o.addKind(first)
		nested = nested || first == '{' || first == '['
		if o.count++; !named || first != '"' || o.count > maxColumns {
			return j.skip()
		}
		raw, err := j.value()
		if err == nil {
			o.names = append(o.names, fmt.Sprintf("%.200s", jsonString(raw)))
		}
		return err
	})
	if o.kind == '{' || o.kind == '[' {
		o.tables = []table{{selected: true, path: path}}
	} else if !nested && o.kind != 0 {
		o.list, o.onlyList = jsonLayout{selected: true, path: path}, true
	}
	return o, err
}

// outlineObject consumes an object at a path.
func (j *jsonReader) outlineObject(path []string) (o outline, err error) {
	o.object, o.digits = true, true
	var kin kinship
	var names []string
	var namesAt string
	err = j.each(func(name string, first byte) (err error) {
		o.addKind(first)
		o.digits = o.digits && strings.Trim(name, "0123456789") == ""
		if o.count++; o.count <= outlineNames {
			o.names = append(o.names, fmt.Sprintf("%.200s", name))
		}
		var inner outline
		switch below := append(path[:len(path):len(path)], name); {
		case first == '[':
			if inner, err = j.outlineArray(below); len(inner.names) > 0 {
				names, namesAt = inner.names, name
			}
		case first == '{' && len(path) < outlineDepth:
			inner, err = j.outlineObject(below)
		default:
			return j.skip()
		}
		kin.add(inner)
		if !o.list.selected {
			o.list, o.onlyList = inner.list, inner.onlyList
		}
		o.tables = append(o.tables, inner.tables[:min(len(inner.tables), outlineTables-len(o.tables))]...)
		return err
	})
	for i, t := range o.tables {
		if len(t.path) == len(path)+1 {
			o.tables[i].names, o.tables[i].namesAt = names, namesAt
		}
	}
	o.onlyList = o.onlyList && o.count == 1
	o.addOwnTables(path, &kin)
	return o, err
}

// addOwnTables adds the readings in which the members of the object itself are rows or columns.
func (o *outline) addOwnTables(path []string, kin *kinship) {
	byKey := table{jsonLayout{selected: true, path: path}, len(path) > 0 && o.count < 3}
	byColumns := table{jsonLayout{selected: true, path: path, byColumns: true}, false}
	even := kin.count == o.count && !kin.uneven && kin.first.count > 0
	switch {
	case o.kind == '{' && even && kin.first.digits && kin.first.names[0] == "0" && !o.digits:
		o.tables = []table{byColumns}
	case o.kind == '{' && even && kin.first.count > 1 && !kin.mixed && kin.varied:
		o.tables = []table{byColumns, byKey}
	case o.kind == '{' && kin.related > 0 && 2*kin.related >= kin.count-1 && kin.holders == 1:
		o.tables = append(o.tables[:min(len(o.tables), outlineTables-1)], byKey)
	case o.kind == '{' && kin.related > 0 && 2*kin.related >= kin.count-1:
		o.tables = []table{byKey}
	case o.kind == '[' && even && kin.first.count > 1 && o.count > 1 && len(o.tables) == 0 && len(path) == 0:
		byColumns.weak = true
		o.tables = []table{byColumns, byKey}
	}
}

// findLayout returns the place of the rows in a JSON file, and a warning if there may be a better one.
func (o *Options) findLayout(source Source) (l jsonLayout, warning string, err error) {
	if o.Path != "" || o.ByColumns {
		l = jsonLayout{selected: true, byColumns: o.ByColumns}
		if l.path, err = parsePath(o.Path); err != nil {
			return l, "", err
		}
	}
	j := newJSONReader(source(), o.recordLimit())
	first, _ := j.peek() // the walk has the errors
	inLines := o.extension() == ".jsonl" || o.extension() == ".ndjson"
	if first == '[' && !l.selected {
		return jsonLayout{lines: j.beginsLines(inLines)}, "", nil
	}
	line := j.line
	root, alone := j.outlineOnly(first)
	if l.selected {
		if i := slices.IndexFunc(root.tables, func(t table) bool { return slices.Equal(t.path, l.path) }); i >= 0 {
			l.names, l.namesAt = root.tables[i].names, root.tables[i].namesAt
		}
		return l, "", nil
	}
	switch {
	case alone == nil && inLines, alone == io.EOF:
	case alone != nil && j.offset > int64(j.limit):
		err = o.errorAt(j.line, "%w", alone)
	case alone != nil:
	case root.isRowOf(newMatcher(o.Table)):
		if rivals := o.rivals(source, root); len(rivals) > 0 && o.Format != JSON {
			err = o.unclearLayout(source, line, rivals)
		}
	case root.onlyList && o.Format != JSON:
		return root.list, "", nil
	case len(root.tables) == 0 && root.count > maxColumns && o.Format == 0:
		return jsonLayout{selected: true}, "", nil
	case len(root.tables) == 0 && (root.kind == '{' || root.kind != '?' && root.count > outlineNames):
		warning = o.at(line, "the file is one object and is loaded as one row; --path . loads a row for each member")
	case len(root.tables) == 0 && root.list.selected && o.Format != JSON && len(o.Table) == 0:
		warning = o.at(line, "the file is one object and is loaded as one row; %s loads the values of its list",
			root.list.flags())
	case len(root.tables) == 0:
	case o.Format == JSON:
		warning = o.at(line, "the file is one object and is loaded as one row; %s loads the rows in it",
			root.tables[0].flags())
	case len(root.tables) == 1 && !root.tables[0].weak:
		return root.tables[0].jsonLayout, "", nil
	default:
		err = o.unclearLayout(source, line, root.tables)
	}
	return l, warning, err
}

// isRowOf reports whether a table has a column for each member of an object, or for one that contains rows.
func (o *outline) isRowOf(columns matcher) bool {
	known := func(name string) bool { return columns.find(name) != noColumn }
	return len(o.names) > 0 && !slices.ContainsFunc(o.names, func(name string) bool { return !known(name) }) ||
		slices.ContainsFunc(o.tables, func(t table) bool { return len(t.path) > 0 && known(t.path[0]) })
}

// rivals returns the places in an object whose rows fill as many columns of the table as the object itself does.
func (o *Options) rivals(source Source, root outline) []table {
	columns := newMatcher(o.Table)
	named := func(names []string) int { return columns.match(record{cells: names}).known }
	return slices.DeleteFunc(slices.Clone(root.tables), func(t table) bool {
		filled := 0
		_, _ = o.walk(source, t.jsonLayout, func(row object) error { // the rows before an error decide
			var names []string
			for _, m := range row.members {
				names = append(names, o.memberName(m.name))
			}
			if filled = max(filled, named(names)); row.positional && len(names) <= len(o.Table) {
				filled = max(filled, len(names))
			}
			if row.number >= headRecords {
				return io.EOF
			}
			return nil
		})
		return filled < max(1, named(root.names))
	})
}

// outlineOnly returns the outline of the object that comes next. The error is nil if it is valid and ends the file, and
// io.EOF if there is no such object or another value follows.
func (j *jsonReader) outlineOnly(first byte) (outline, error) {
	if first != '{' {
		return outline{}, io.EOF
	}
	root, err := j.outlineObject(nil)
	if err != nil {
		return root, err
	}
	if _, err = j.peek(); err == io.EOF {
		return root, nil
	}
	return root, io.EOF
}

// beginsLines reports whether the array that comes next begins with a plain value, and is followed by another array.
// In a file that is known to have a record in each line, none has to follow.
func (j *jsonReader) beginsLines(known bool) bool {
	plain := false
	err := j.each(func(index string, first byte) error {
		if plain = plain || first != '{' && first != '[' && first != 'n'; !plain && first != 'n' {
			return io.EOF
		}
		return j.skip()
	})
	next, _ := j.peek() // the walk has the errors
	return err == nil && plain && (known || next == '[')
}

// unclearLayout returns the error that shows the first records of each place that may contain the rows.
func (o *Options) unclearLayout(source Source, line int, tables []table) error {
	var readings []reading
	for _, t := range append(tables, table{}) {
		r := reading{flags: t.flags()}
		_, err := o.walk(source, t.jsonLayout, func(record object) error {
			if record.skipped == "" {
				r.shown = append(r.shown, fmt.Sprintf("line %d: %s", record.line, o.objectText(record)))
			}
			if len(r.shown) == shownRows {
				return io.EOF
			}
			return nil
		})
		if err != nil {
			r.shown = append(r.shown, err.Error())
		}
		readings = append(readings, r)
	}
	return o.ambiguous(line, "the file is one object, in which the rows may be at several places", readings...)
}

// objectText returns the members of a record for a message.
func (o *Options) objectText(record object) string {
	var members []string
	for _, m := range record.members {
		text := strings.Join(strings.Fields(string(m.value[:min(len(m.value), 200)])), " ")
		if text = fmt.Sprintf("%.40s", text); !record.positional {
			name, _ := json.Marshal(fmt.Sprintf("%.40s", o.memberName(m.name))) // a string cannot fail
			text = string(name) + ": " + text
		}
		members = append(members, text)
	}
	return list(members)
}
