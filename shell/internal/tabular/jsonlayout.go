package tabular

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// keyMember is the name under which a record has its key. It is not valid UTF-8, so no member has it.
const keyMember = "\xffkey"

// maxByColumns is the maximum number of members that are read as columns. Each needs a reader of its own.
const maxByColumns = 500

// jsonLayout tells where a JSON file has its records. The zero value selects the objects at the top, and the elements
// of the arrays at the top.
type jsonLayout struct {
	// selected is set if the records are the elements or members of the value at path.
	selected bool
	path     []string
	// byColumns is set if each of these members is a column.
	byColumns bool
	// lines is set if each array at the top is one record.
	lines bool
	// names contains the names of the elements of records that are arrays, if the file has them beside the records, in
	// the member namesAt.
	names   []string
	namesAt string
}

// object is one record of JSON, or a value beside the records.
type object struct {
	members    []member
	line, last int
	number     int64 // 0 beside the records
	positional bool  // it is an array, whose elements have no names
	spaced     bool  // white space follows a colon or a comma between its members
	names      bool  // it is the value from which the layout has its names
	// skipped is the reason why it is no row, and name that of a value beside the records.
	skipped, name string
}

// parsePath returns the names in a path such as result.records, $.data[0].rows or "a.b".c.
func parsePath(text string) (path []string, err error) {
	rest := text
	if rest == "$" || strings.HasPrefix(rest, "$.") || strings.HasPrefix(rest, "$[") {
		rest = rest[1:]
	}
	for rest = strings.TrimSuffix(rest, "[]"); rest != "" && rest != "."; {
		name, closed := "", true
		switch rest = strings.TrimPrefix(rest, "."); rest[0] {
		case '"':
			name, rest, closed = strings.Cut(rest[1:], `"`)
			for more := ""; closed && strings.HasPrefix(rest, `"`); name += `"` + more { // a doubled mark
				more, rest, closed = strings.Cut(rest[1:], `"`)
			}
		case '[':
			name, rest, closed = strings.Cut(rest[1:], "]")
		default:
			end := strings.IndexAny(rest+".", ".[")
			name, rest, closed = rest[:end], rest[end:], end > 0
		}
		if !closed {
			return nil, fmt.Errorf("--path %q is not a path such as result.records or data[0].rows", text)
		}
		path = append(path, name)
	}
	return path, nil
}

func pathText(path []string) string {
	names := slices.Clone(path)
	for i, name := range names {
		if name == "" || name == "$" || strings.ContainsAny(name, `.["`) {
			names[i] = `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
		}
	}
	return cmp.Or(strings.Join(names, "."), ".")
}

// flags returns the flags that select a layout.
func (l jsonLayout) flags() string {
	switch {
	case !l.selected:
		return "--json"
	case l.byColumns && len(l.path) == 0:
		return "--by-columns"
	case l.byColumns:
		return "--by-columns --path " + argument(pathText(l.path))
	}
	return "--path " + argument(pathText(l.path))
}

// jsonWalk is one pass over the records of a file.
type jsonWalk struct {
	*jsonReader
	jsonLayout
	source Source
	visit  func(object) error
	object object
	number int64
	begin  int // the line of the value that is being read, or 0
	// listColumn is the column for the elements of a list of plain values.
	listColumn string

	// What the walk has met:
	found, array, keyed bool
	plain, nested       bool     // records that are single values, and others
	beside              []string // the first names of the container in which the path ends
}

// walk calls visit for the records of a file and the values beside them. An object is valid until the next call. If
// visit returns io.EOF, the walk ends without an error.
func (o *Options) walk(source Source, l jsonLayout, visit func(object) error) (*jsonWalk, error) {
	w := &jsonWalk{jsonReader: newJSONReader(source(), o.recordLimit()), jsonLayout: l, source: source}
	w.listColumn = "value"
	if len(o.Table) == 1 {
		w.listColumn = o.Table[0].Name
	}
	var visited error
	w.visit = func(o object) error {
		visited = visit(o)
		return visited
	}
	err := w.top()
	switch {
	case err == io.EOF && l.selected && !w.found && visited == nil:
		return w, fmt.Errorf("%s has no array or object at --path %s: the names on the way are %s",
			o.Name, pathText(l.path), cmp.Or(quoteAll(w.beside), "none"))
	case err == io.EOF:
		return w, nil
	case visited != nil:
		return w, err
	}
	return w, o.errorAt(cmp.Or(w.begin, w.line), "%w", err)
}

// top reads the values at the top, and returns io.EOF after the last one.
func (w *jsonWalk) top() error {
	for {
		first, err := w.peek()
		switch {
		case err != nil:
		case first != '[' && first != '{':
			err = w.unexpected()
		case w.selected:
			err = w.descend(0, first)
		case first == '[' && !w.lines:
			err = w.records(first)
		default:
			err = w.record(false, first)
		}
		if err != nil {
			return err
		}
	}
}

// descend reads a container that is some steps down the path.
func (w *jsonWalk) descend(steps int, first byte) error {
	if steps == len(w.path) {
		if w.found = true; w.byColumns {
			return w.columns(first)
		}
		return w.records(first)
	}
	w.beside = nil
	return w.each(func(name string, first byte) error {
		if name == w.path[steps] && (first == '[' || first == '{') {
			return w.descend(steps+1, first)
		}
		if len(w.beside) < 50 {
			w.beside = append(w.beside, name)
		}
		line := w.line
		if err := w.skip(); err != nil {
			return err
		}
		return w.visit(object{
			line: line, last: w.line, skipped: "a value beside the rows",
			name:  pathText(append(w.path[:steps:steps], name)),
			names: w.names != nil && steps == len(w.path)-1 && name == w.namesAt,
		})
	})
}

// records reads the elements of an array or the members of an object as records.
func (w *jsonWalk) records(first byte) error {
	keyed := first == '{'
	w.array, w.keyed = w.array || !keyed, w.keyed || keyed
	return w.each(func(_ string, first byte) error { return w.record(keyed, first) })
}

// record reads one record, which has a key if it is a member of an object.
func (w *jsonWalk) record(keyed bool, first byte) error {
	nested := first == '{' || first == '['
	plain := !keyed && !nested && first != 'n'
	w.plain, w.nested = w.plain || plain, w.nested || nested
	if w.plain && w.nested {
		return w.unexpected()
	}
	w.number++
	o := object{members: w.object.members[:0], line: w.line, number: w.number}
	w.begin = w.line
	value, err := w.value()
	if err != nil {
		return err
	}
	if keyed {
		o.members = append(o.members, member{keyMember, w.key})
	}
	switch {
	case first == '{', first == '[' && !keyed:
		o.members, o.positional = w.members(o.members), first == '['
		o.spaced = slices.ContainsFunc(w.marks, func(at int) bool { return value[at+1] <= ' ' })
	case plain:
		o.members = append(o.members, member{w.listColumn, value})
	case !keyed:
		o.skipped = "null is no row"
	case first != 'n':
		o.members = append(o.members, member{"value", value})
	}
	o.last, w.begin = w.line, 0
	w.object = o
	return w.visit(o)
}

// jsonColumn reads the values of one member of an object whose members are columns.
type jsonColumn struct {
	*jsonReader
	name   string
	values *container
}

// columns reads an object whose members are columns, as pandas writes it. Their values must have the same keys in the
// same order. The keys are a column too, unless they count the rows.
func (w *jsonWalk) columns(first byte) error {
	columns, keyed, err := w.openColumns(first)
	for err == nil && len(columns) > 0 {
		w.number++
		o := object{members: w.object.members[:0], number: w.number}
		var key string
		var ended bool
		for i, c := range columns {
			own, first, err := c.next(c.values)
			if w.begin = c.line; err != nil {
				return err
			}
			if i == 0 {
				key, ended, o.line, o.last = own, first == 0, c.line, c.line
			}
			if i == 0 && keyed {
				o.members = append(o.members, member{keyMember, c.key})
			}
			if own != key || ended != (first == 0) {
				return fmt.Errorf("the columns %q and %q do not have the same rows", columns[0].name, c.name)
			}
			if ended {
				w.nans.count, w.nans.line = w.nans.count+c.nans.count, cmp.Or(w.nans.line, c.nans.line)
				continue
			}
			value, err := c.value()
			if err != nil {
				return err
			}
			o.members = append(o.members, member{c.name, value})
		}
		if w.object, w.begin = o, 0; ended {
			break
		}
		err = w.visit(o)
	}
	return err
}

// openColumns consumes an object, and returns a reader for each of its members.
func (w *jsonWalk) openColumns(first byte) (columns []jsonColumn, keyed bool, err error) {
	errShape := errors.New("--by-columns needs an object whose members are arrays or objects")
	if first != '{' {
		return nil, false, errShape
	}
	err = w.each(func(name string, first byte) error {
		if first != '[' && first != '{' {
			return errShape
		}
		if len(columns) == maxByColumns {
			return fmt.Errorf("more than %d members cannot be read as columns: write an object for each row",
				maxByColumns)
		}
		text := w.source()
		if _, err := io.CopyN(io.Discard, text, w.offset); err != nil {
			return fmt.Errorf("reading the file again: %w", err)
		}
		c := jsonColumn{jsonReader: newJSONReader(text, w.limit), name: name}
		c.line, c.values = w.line, c.open()
		if columns = append(columns, c); len(columns) > 1 {
			return w.skip()
		}
		rows := 0
		return w.each(func(key string, _ byte) error {
			keyed, rows = keyed || key != strconv.Itoa(rows), rows+1
			return w.skip()
		})
	})
	return columns, keyed, err
}
