package tabular

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// jsonKinds describes the JSON values of a field.
type jsonKinds struct {
	line   int   // in which the member first occurs
	object int64 // the last object with the member
	key    bool  // the field contains the keys of the records

	integer, real bool
	text          finding
}

// jsonFile is a JSON file with one layout.
type jsonFile struct {
	*Plan
	layout jsonLayout
	table  matcher
	// spelled contains the names of the members in their order, and members their fields.
	spelled []string
	members map[string]*field
	// clashing contains the folded names of which one object has two spellings.
	clashing map[string]bool

	// For records that are arrays: the names of their elements, and the number of the record that contains them.
	elements []string
	header   int64
	assumed  bool

	last         int64 // the number of the last record
	array, keyed bool
	foreign      bool   // a record is not written as in an export of the table
	inner        string // a member of the first row that contains an array of objects
	short, long  finding
	indented     finding // nested values with line ends
}

// scanJSON finds the records, creates a field for each name of a member, and examines all values.
func scanJSON(source Source, p *Plan) (*Plan, error) {
	layout, warning, err := p.options.findLayout(source)
	if err != nil {
		return nil, err
	}
	j := newJSONFile(p, layout)
	if err := j.scan(source); err != nil {
		return nil, err
	}
	if len(j.clashing) > 0 {
		first := j
		j = newJSONFile(newPlan(p.options, JSON), layout)
		j.separate(first)
		if err := j.scan(source); err != nil {
			return nil, err
		}
	}
	if layout.selected && p.options.Path == "" && !p.options.ByColumns {
		j.Resume = layout.flags() // the columns of the table may select another layout
	}
	if warning != "" {
		j.Warnings = slices.Insert(j.Warnings, 0, warning)
	}
	return j.Plan, nil
}

func newJSONFile(p *Plan, layout jsonLayout) *jsonFile {
	j := &jsonFile{Plan: p, layout: layout, table: newMatcher(p.options.Table)}
	p.file, j.members, j.clashing = j, map[string]*field{}, map[string]bool{}
	return j
}

func (j *jsonFile) scan(source Source) error {
	if err := j.findElements(source); err != nil {
		return err
	}
	w, err := j.options.walk(source, j.layout, func(o object) error {
		j.foreign = j.foreign || !j.exported(o)
		switch j.last = max(j.last, o.number); {
		case j.skips(o) != "":
			j.skipped++
		case o.number != j.header:
			if err := j.observe(o); err != nil {
				return j.options.errorAt(o.line, "%w", err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if j.rows == 0 && j.creates() && len(j.fields) == 0 {
		return fmt.Errorf("%s contains no object to create a table from", j.options.Name)
	}
	j.array, j.keyed = w.array, w.keyed
	report := func(at finding, format, noun string) {
		if at.found() {
			j.warn(at.line, format, counted(at.count, noun))
		}
	}
	report(w.nans, "NaN is read as null in %s", "place")
	report(j.indented, "nested JSON keeps its indentation and line ends in %s: compare json(COLUMN), "+
		"which removes them", "value")
	report(j.short, "elements are missing in %s: the rest is NULL or its default", "row")
	report(j.long, "there are more elements than columns in %s: they are not loaded", "row")
	if j.rows == 1 && j.array && j.inner != "" && j.creates() {
		path := pathText(slices.Concat(j.layout.path, []string{fmt.Sprint(j.last - 1), j.inner}))
		j.warn(j.fields[0].kinds.line, "the array has one row; --path %s loads the rows in it", argument(path))
	}
	// SQLite has converted each literal in a column for numbers, so an export has none as a string.
	export := !j.foreign && !slices.ContainsFunc(j.fields, func(f *field) bool { return f.literals > 0 })
	// Many programs write JSON Lines as the shell does, but hardly any an array with one object in each line.
	sure := export && j.array && j.last > 1
	if export {
		j.decideAltered(sure)
	}
	j.decideBlobs(sure)
	return nil
}

// exported reports whether the shell could have written a record for a row of the existing table.
func (j *jsonFile) exported(o object) bool {
	if j.creates() || j.layout.selected || o.spaced || int64(o.line) != o.number || o.last != o.line {
		return false
	}
	left := j.options.Table
	for _, m := range o.members { // the export also has the generated columns
		if len(left) > 0 && m.name == left[0].Name {
			left = left[1:]
		}
	}
	return len(left) == 0
}

// skips returns the reason why a value is neither a row nor the header, or "".
func (j *jsonFile) skips(o object) string {
	switch {
	case o.names:
		return ""
	case o.number > 0 && o.number <= j.options.Skip && o.number != j.header:
		return bySkip
	}
	return o.skipped
}

// memberName returns the name of a member for its column.
func (o *Options) memberName(name string) string {
	if name == keyMember {
		return cmp.Or(o.Key, "key")
	}
	return name
}

// fieldOf returns the field of a member, which it creates at the first use. Names of the same column share a field.
func (j *jsonFile) fieldOf(spelled string, line int) (*field, error) {
	if f := j.members[spelled]; f != nil {
		f.kinds.line = cmp.Or(f.kinds.line, line)
		return f, nil
	}
	if len(j.members) >= maxMembers {
		return nil, errManyMembers
	}
	name := j.options.memberName(spelled)
	column, folded := j.table.find(name), sqltext.FoldName(name)
	i := slices.IndexFunc(j.fields, func(f *field) bool {
		return f.column == column && (column != noColumn || sqltext.FoldName(f.name) == folded)
	})
	if i < 0 {
		i, j.fields = len(j.fields), append(j.fields, j.newField(name, column))
		j.fields[i].kinds = jsonKinds{line: line, key: spelled == keyMember}
	}
	j.members[spelled], j.spelled = j.fields[i], append(j.spelled, spelled)
	return j.fields[i], nil
}

// separate creates the fields for the members of an earlier scan. Names that one object spells in two ways get a field
// for each spelling, and numbers as in a header.
func (j *jsonFile) separate(first *jsonFile) {
	var names, renamed []string
	for _, spelled := range first.spelled {
		names = append(names, j.options.memberName(spelled))
	}
	for i, name := range columnNames(names) {
		spelled, shared := first.spelled[i], first.members[first.spelled[i]]
		if !first.clashing[sqltext.FoldName(shared.name)] {
			_, _ = j.fieldOf(spelled, shared.kinds.line) // the earlier scan has checked their number
			continue
		}
		column := j.table.find(name)
		if slices.ContainsFunc(j.fields, func(f *field) bool { return f.column == column }) {
			column = noColumn
		}
		if own := shared.column; own != noColumn && j.options.Table[own].Name == spelled {
			column = own
		} else if column == own {
			column = noColumn
		}
		f := j.newField(name, column)
		f.kinds.key = spelled == keyMember
		j.members[spelled], j.fields = f, append(j.fields, f)
		renamed = append(renamed, fmt.Sprintf("%.40q to %.40q", names[i], name))
	}
	if j.creates() {
		j.warn(first.fields[0].kinds.line, "columns renamed: %s", list(renamed))
	}
}

// observe examines a row.
func (j *jsonFile) observe(o object) error {
	members, err := j.membersOf(o)
	if err != nil {
		return err
	}
	if o.positional && len(o.members) > len(members) {
		j.long.add(o.line, "")
	} else if o.positional && len(members) < len(j.elements) {
		j.short.add(o.line, "")
	}
	j.rows++
	size := 0
	for i, m := range members {
		f, err := j.fieldOf(m.name, o.line)
		if err != nil {
			return err
		}
		if f.kinds.object == o.number {
			if slices.ContainsFunc(members[:i], func(other member) bool { return other.name == m.name }) {
				return fmt.Errorf("the object has two members for column %q", f.name)
			}
			j.clashing[sqltext.FoldName(f.name)] = true
		}
		if f.kinds.object = o.number; j.rows == 1 && m.value[0] == '[' && bytes.TrimSpace(m.value[1:])[0] == '{' {
			j.inner = m.name
		}
		size += j.observeValue(f, m.value, o.line)
	}
	j.noteSize(size, o.line)
	return nil
}

// observeValue examines a value and returns its size.
func (j *jsonFile) observeValue(f *field, raw []byte, line int) (size int) {
	switch value := jsonValue(raw).(type) {
	case int64:
		if f.kinds.integer = true; isWide(value) {
			f.wide.add(line, string(raw))
			f.observeSize(parseNumber(string(raw), '.'), string(raw), line)
		}
	case float64:
		if f.kinds.real = true; len(raw) > exactDigits && parseNumber(string(raw), '.').rounded {
			f.rounded.add(line, string(raw))
		}
	case string:
		switch {
		case isJSONNumber(raw):
			f.long.add(line, value)
			f.observeSize(parseNumber(value, '.'), value, line)
		case !j.isNull(value):
			if raw[0] == '"' && losesSurrogate(raw, value) {
				f.halfPairs.add(line, value)
			}
			if raw[0] != '"' && bytes.ContainsAny(raw, "\r\n") {
				j.indented.add(line, "")
			}
			f.kinds.text.add(line, value)
			f.observe(value, line, j.options.Decimal)
			if _, infinite := infinities[value]; f.mayBeNumeric && (infinite || isEmpty(value)) {
				f.altered.add(line, value)
			}
			if f.target != nil && !f.target.text() && !f.target.numeric() && value != "" && isHex(value) {
				f.blobs.add(line, value)
				return len(value) / 2
			}
		}
		return len(value)
	}
	return 0
}

// decideBlobs decides which strings are blobs, which JSON has only as hexadecimal digits.
func (j *jsonFile) decideBlobs(export bool) {
	for _, f := range j.fields {
		switch all := f.blobs.count == f.filled.count; {
		case f.target == nil || j.options.Text:
		case f.target.binary():
			if f.binary = all || export || f.target.vector(); !f.binary {
				f.blobs = finding{}
			} else if !all && f.blobs.found() && !f.target.vector() {
				j.warn(f.blobs.line, "column %q has texts, and reads %s of hexadecimal digits as blobs, first %s",
					f.name, counted(f.blobs.count, "string"), f.blobs.value)
			}
		case f.target.untyped() && f.blobs.found() && strings.ContainsAny(f.blobs.value, "abcdef") && all:
			j.warn(f.blobs.line, "column %q has no type, and gets hexadecimal digits as text, first %s; "+
				"%s reads them as blobs",
				f.name, f.blobs.value, typeFlag(f, "BLOB"))
		}
	}
}

// jsonType returns the type of a new column. One with mixed values has no type, so that each value keeps its own.
func (p *Plan) jsonType(f *field) string {
	switch k := f.kinds; {
	case k.text.found() && (k.integer || k.real):
		p.warn(k.text.line, "column %q has no type, because it has %s among its numbers, first %s; --null TEXT reads a text as NULL",
			f.name, counted(k.text.count, "text"), k.text.value)
	case f.long.found():
		p.warn(f.long.line, "column %q is TEXT, because %s has too many digits for a number", f.name, f.long.value)
		return "TEXT"
	case k.text.found():
		return "TEXT"
	case k.real && !f.wide.found():
		return "REAL"
	case k.integer && !k.real:
		return "INTEGER"
	}
	return ""
}

// eachObject calls visit for the records that are rows, with their members.
func (j *jsonFile) eachObject(source Source, visit func(object) error) error {
	if j.rows == 0 {
		return nil
	}
	_, err := j.options.walk(source, j.layout, func(o object) (err error) {
		if j.skips(o) == "" && o.number != j.header {
			if o.members, err = j.membersOf(o); err != nil {
				return errors.Join(j.changed(), err)
			}
			if slices.ContainsFunc(o.members, func(m member) bool { return j.members[m.name] == nil }) {
				return j.changed()
			}
			err = visit(o)
		}
		if err == nil && o.number == j.last {
			return io.EOF
		}
		return err
	})
	return err
}

func (j *jsonFile) eachRow(source Source, visit func(Row) error) error {
	values, absent := make([]any, len(j.Columns)), make([]any, len(j.Columns))
	for i, column := range j.Columns {
		if column.Default != "" {
			absent[i] = Default(column.Default)
		}
	}
	textual := make([]bool, len(j.Columns))
	for _, f := range j.members {
		if f.position != noColumn {
			textual[f.position] = j.Columns[f.position].text() || f.target != nil && f.target.text()
		}
	}
	return j.eachObject(source, func(o object) error {
		copy(values, absent)
		for _, m := range o.members {
			if f := j.members[m.name]; f.position != noColumn {
				values[f.position] = j.value(f, m.value, textual[f.position])
			}
		}
		return visit(Row{values, o.line, o.number})
	})
}

// value converts a member. textual reports that its column is for texts.
func (j *jsonFile) value(f *field, raw []byte, textual bool) any {
	value := jsonValue(raw)
	text, isText := value.(string)
	switch {
	case value == nil || isText && j.isNull(text):
		return nil
	case f.binary && raw[0] == '"' && isHex(text):
		return decodeHex(text)
	case isText:
		return f.convert(text)
	case j.options.Text && !f.mayBeNumeric, textual && (isJSONNumber(raw) || j.creates()):
		return string(raw)
	}
	return value
}

func (j *jsonFile) eachText(source Source, visit func(*field, string, int)) error {
	return j.eachObject(source, func(o object) error {
		for _, m := range o.members {
			if m.value[0] == '"' {
				visit(j.members[m.name], jsonString(m.value), o.line)
			}
		}
		return nil
	})
}

func (j *jsonFile) eachSkipped(source Source, visit func(Skipped) error) error {
	_, err := j.options.walk(source, j.layout, func(o object) error {
		skipped := Skipped{Line: o.line, Last: o.last, Reason: j.skips(o)}
		if o.name != "" {
			skipped.Text = fmt.Sprintf("%.60q", o.name)
		}
		if skipped.Reason == "" {
			return nil
		}
		return visit(skipped)
	})
	return err
}

func (j *jsonFile) facts() []string {
	var fact string
	switch {
	case j.layout.byColumns:
		fact = "a JSON object with a member for each column"
	case j.keyed:
		fact = "a JSON object with a member for each row"
	case j.array:
		fact = "a JSON array"
	case j.last == 1:
		fact = "one JSON object"
	default:
		fact = "JSON Lines"
	}
	if len(j.layout.path) > 0 {
		fact += " at " + pathText(j.layout.path)
	}
	switch {
	case j.assumed:
		return []string{fact, "names in the first row (assumed, because it may also be a row; --no-header loads it)"}
	case j.header > 0:
		return []string{fact, "names in the first row"}
	case j.layout.names != nil:
		return []string{fact, fmt.Sprintf("names in %q", j.layout.namesAt)}
	case j.elements != nil && !j.creates():
		return []string{fact, "columns by position"}
	}
	return []string{fact}
}

func (j *jsonFile) account() string {
	parts, all := []string{counted(j.rows, "row")}, j.rows+j.skipped
	if j.header > 0 || j.layout.names != nil {
		parts, all = append(parts, "1 header"), all+1
	}
	if j.skipped > 0 {
		parts = append(parts, fmt.Sprint(j.skipped, " skipped"))
	}
	return counted(all, "value") + ": " + strings.Join(parts, ", ")
}
