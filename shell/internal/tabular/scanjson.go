package tabular

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/rsqld/rsqld/db/sqltext"
)

// jsonKinds describes the JSON values of a field.
type jsonKinds struct {
	line   int   // in which the member first occurs
	object int64 // the last object with the member

	integer, real bool
	wide          bool // an integer does not fit into a REAL
	text          finding
}

// scanJSON creates a field for each name of a member, and examines all objects.
func (p *Plan) scanJSON(source Source) error {
	if o := p.options; o.Header != 0 || o.Footer != nil {
		return fmt.Errorf("%s contains JSON, which has no header and no footer: leave out these flags", o.Name)
	}
	p.last, p.members = math.MaxInt64, map[string]*field{}
	table := newMatcher(p.options.Table)
	var wrapped error
	err := p.objects(source, func(o object) error {
		p.rows++
		for _, m := range o.members {
			f, err := p.fieldOf(m.name, table, o.line)
			if err == nil && f.kinds.object == o.number {
				err = fmt.Errorf("the object has two members for column %q", f.name)
			}
			if err != nil {
				return p.options.errorAt(o.line, "%w", err)
			}
			f.kinds.object = o.number
			p.observeJSON(f, m.value, o.line)
			if o.number == 1 && f.column == noColumn && m.value[0] == '[' && bytes.TrimSpace(m.value[1:])[0] == '{' {
				wrapped = p.options.errorAt(o.line, "the file is one object, whose member %q contains an array of objects: extract that array, or use --json to load the object as one row", m.name)
			}
		}
		return nil
	})
	p.last = p.Before + p.rows
	switch extension := p.options.extension(); {
	case err != nil:
		return err
	case p.rows == 0 && p.creates():
		return fmt.Errorf("%s contains no object to create a table from", p.options.Name)
	case p.rows == 1 && !p.array && p.options.Format == 0 && extension != ".jsonl" && extension != ".ndjson":
		return wrapped
	}
	return nil
}

// objects calls visit for each object after the skipped ones, up to p.last.
func (p *Plan) objects(source Source, visit func(object) error) error {
	for reader := newJSONReader(source()); reader.object.number < p.last; {
		o, err := reader.read()
		if p.array = reader.array; err == io.EOF {
			break
		}
		if err != nil {
			return p.options.errorAt(o.line, "%w", err)
		}
		if o.number > p.Before {
			if err := visit(o); err != nil {
				return err
			}
		}
	}
	return nil
}

// fieldOf returns the field of a member, which it creates at the first use. Names of the same column share a field.
func (p *Plan) fieldOf(name string, table matcher, line int) (*field, error) {
	if f := p.members[name]; f != nil {
		return f, nil
	}
	if len(p.members) >= 2*maxColumns {
		return nil, errors.New("the objects have more names than a table can have columns")
	}
	column, folded := table.find(name), sqltext.FoldName(name)
	i := slices.IndexFunc(p.fields, func(f *field) bool {
		return f.column == column && (column != noColumn || sqltext.FoldName(f.name) == folded)
	})
	if i < 0 {
		i, p.fields = len(p.fields), append(p.fields, p.newField(name, column))
		p.fields[i].kinds.line = line
	}
	p.members[name] = p.fields[i]
	return p.fields[i], nil
}

func (p *Plan) observeJSON(f *field, raw []byte, line int) {
	switch value := jsonValue(raw).(type) {
	case int64:
		f.kinds.integer = true
		f.kinds.wide = f.kinds.wide || value > 1<<53 || value < -1<<53
	case float64:
		f.kinds.real = true
	case string:
		switch {
		case raw[0] == '-' || '0' <= raw[0] && raw[0] <= '9':
			f.long.add(line, value)
		case !p.isNull(value):
			f.kinds.text.add(line, value)
			f.observe(value, line, p.options.Decimal)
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
	case k.real && !k.wide:
		return "REAL"
	case k.integer && !k.real:
		return "INTEGER"
	}
	return ""
}

func (p *Plan) jsonRows(source Source, visit func(Row) error) error {
	values, absent := make([]any, len(p.Columns)), make([]any, len(p.Columns))
	for i, column := range p.Columns {
		if column.Default != "" {
			absent[i] = Default(column.Default)
		}
	}
	return p.objects(source, func(o object) error {
		copy(values, absent)
		for _, m := range o.members {
			switch f := p.members[m.name]; {
			case f == nil:
				return p.changed()
			case f.position != noColumn:
				values[f.position] = p.convertJSON(f, m.value)
			}
		}
		return visit(Row{values, o.line, o.number})
	})
}

func (p *Plan) convertJSON(f *field, raw []byte) any {
	value := jsonValue(raw)
	switch text, isText := value.(string); {
	case value == nil || isText && p.isNull(text):
		return nil
	case isText:
		return f.convert(text)
	case p.options.Text || p.creates() && p.Columns[f.position].Type == "TEXT":
		return string(raw)
	}
	return value
}
