package sqltext

import (
	"slices"
	"strconv"
	"strings"
)

// Insert is a statement that inserts a fixed number of rows.
type Insert struct {
	// Schema is empty if the statement names none.
	Schema, Table string
	// Columns is nil if the statement has no list of columns.
	Columns []string

	text string
	// columnsAt is the offset of the parenthesis that closes the list of columns, or of the keyword where a list would be.
	columnsAt int
	// defaultEnd is the offset after DEFAULT VALUES, or 0.
	defaultEnd int
	rows       []insertRow
	// target is the column of the clause ON CONFLICT at the offset conflictAt, or empty.
	target     string
	conflictAt int
	parameters numbering
}

type insertRow struct {
	values []insertValue
	// end is the offset of the closing parenthesis.
	end int
}

type insertValue struct {
	// only is the token of an expression that has just one. Otherwise its kind is End.
	only Token
	// parameter is the number of the expression's last parameter, or 0. highest is the highest number up to its end.
	parameter, highest int
}

// ParseInsert parses a text that consists of one statement of these forms. It assumes that SQLite accepts the statement.
//
//	INSERT INTO [schema.]table [AS alias] [(columns)] VALUES (…) [, (…)]… [RETURNING …]
//	INSERT INTO [schema.]table [AS alias] DEFAULT VALUES [RETURNING …]
//
// The result is nil for any other text, and for a statement that mixes parameters like ?1 with others, because a new
// parameter would change their numbers.
func ParseInsert(text string) *Insert {
	if in := parseInsert(text); in != nil && in.conflictAt == 0 {
		return in
	}
	return nil
}

// ParseUpsert is like ParseInsert, but the statement must have exactly one of these clauses after its rows:
//
//	ON CONFLICT (column) DO …
//	ON CONFLICT DO NOTHING
//
// target is the column, or empty. An [Extended] statement skips a row with such a conflict, and updates nothing.
func ParseUpsert(text string) (in *Insert, target string) {
	if in := parseInsert(text); in != nil && in.conflictAt != 0 {
		return in, in.target
	}
	return nil, ""
}

func parseInsert(text string) *Insert {
	s := NewScanner(text)
	first := s.Next()
	for first.Kind == Semicolon {
		first = s.Next()
	}
	if !first.Is("insert") || !s.Take("into") {
		return nil
	}
	in := &Insert{text: text}
	if !in.scanTarget(&s) || !in.scanRows(&s) {
		return nil
	}
	t := s.Next()
	if t.Is("on") {
		in.conflictAt = t.Pos
		if !in.scanConflict(&s) {
			return nil
		}
	}
	if t.Is("on", "returning") {
		for ; t.Kind != End && t.Kind != Semicolon; t = s.Next() {
			if t.Is("on") && t.Pos != in.conflictAt && s.Take("conflict") {
				return nil
			}
			in.parameters.add(t)
		}
	}
	if p := &in.parameters; t.Kind != End && t.Kind != Semicolon || s.Rest() != "" || p.invalid || p.explicit && p.implicit {
		return nil
	}
	return in
}

// takeOperator reads the next token if it is the operator.
func (s *Scanner) takeOperator(operator string) bool {
	after := *s
	if after.Next().Text != operator {
		return false
	}
	*s = after
	return true
}

// scanTarget reads the table and the columns.
func (in *Insert) scanTarget(s *Scanner) (ok bool) {
	if in.Table, ok = s.Next().Name(); ok && s.takeOperator(".") {
		in.Schema = in.Table
		in.Table, ok = s.Next().Name()
	}
	if s.Take("as") {
		s.Next()
	}
	if after := *s; !s.takeOperator("(") {
		in.columnsAt = after.Next().Pos
		return ok
	}
	for more := ok; more; more = s.takeOperator(",") {
		name, ok := s.Next().Name()
		if !ok {
			return false
		}
		in.Columns = append(in.Columns, name)
	}
	closing := s.Next()
	in.columnsAt = closing.Pos
	return ok && closing.Text == ")"
}

// scanConflict reads the clause ON CONFLICT from its second word to the word DO.
func (in *Insert) scanConflict(s *Scanner) (ok bool) {
	if !s.Take("conflict") {
		return false
	}
	if !s.takeOperator("(") {
		return s.Take("do") && s.Take("nothing")
	}
	in.target, ok = s.Next().Name()
	return ok && in.target != "" && s.takeOperator(")") && s.Take("do")
}

func (in *Insert) scanRows(s *Scanner) bool {
	if in.Columns == nil && s.Take("default") {
		ok := s.Take("values")
		in.defaultEnd = s.pos
		return ok
	}
	for more := s.Take("values"); more; more = s.takeOperator(",") {
		if !s.takeOperator("(") || !in.scanRow(s) {
			return false
		}
	}
	return in.rows != nil
}

// scanRow reads a row after its opening parenthesis.
func (in *Insert) scanRow(s *Scanner) bool {
	var row insertRow
	var value insertValue
	for depth, tokens := 0, 0; ; {
		t := s.Next()
		switch {
		case t.Kind == End, t.Kind == Semicolon:
			return false
		case depth == 0 && (t.Text == "," || t.Text == ")"):
			if tokens != 1 {
				value.only = Token{}
			}
			value.highest = in.parameters.highest
			row.values, value, tokens = append(row.values, value), insertValue{}, 0
			if t.Text == ")" {
				row.end = t.Pos
				in.rows = append(in.rows, row)
				return true
			}
			continue
		case t.Text == "(":
			depth++
		case t.Text == ")":
			depth--
		}
		value.only, value.parameter = t, in.parameters.add(t)
		tokens++
	}
}

// DefaultValues reports whether the statement inserts DEFAULT VALUES.
func (in *Insert) DefaultValues() bool { return in.defaultEnd != 0 }

// Extended is an Insert with one new parameter in each row. The text of its RETURNING clause has not changed.
type Extended struct {
	SQL string
	// After contains, for each row, the number of the original arguments that precede its new argument.
	After []int
	// Null contains, in ascending order, the numbers of the original parameters that must be NULL for the new ones
	// to take effect.
	Null []int
}

// AddColumn gives the new parameters to a column that the statement does not have. others are the columns of its values,
// which are needed if it has no list of columns.
func (in *Insert) AddColumn(name string, others []string) Extended {
	x := extender{in: in}
	x.copyTo(in.columnsAt)
	switch {
	case in.DefaultValues():
		x.out.WriteString("(" + QuoteName(name) + ") VALUES (" + x.parameter(0) + ")")
		x.copied = in.defaultEnd
	case in.Columns != nil:
		x.out.WriteString(", " + QuoteName(name))
	default:
		x.out.WriteString("(")
		for _, other := range others {
			x.out.WriteString(QuoteName(other) + ", ")
		}
		x.out.WriteString(QuoteName(name) + ") ")
	}
	for _, row := range in.rows {
		x.copyTo(row.end)
		x.out.WriteString(", " + x.parameter(row.values[len(row.values)-1].highest))
	}
	return x.finish()
}

// ReplaceNull gives the new parameters to the column at a position of the rows, in place of NULL. ok is false unless the
// column is NULL or a parameter in each row.
func (in *Insert) ReplaceNull(position int) (_ Extended, ok bool) {
	x := extender{in: in}
	for _, row := range in.rows {
		if position >= len(row.values) {
			return Extended{}, false
		}
		value := row.values[position]
		if value.only.Kind != Parameter && !value.only.Is("null") {
			return Extended{}, false
		}
		id := x.parameter(value.highest)
		if value.only.Kind == Parameter {
			// The original parameter remains, because it may have other uses, and it determines the following numbers.
			id, x.Null = "coalesce("+value.only.Text+", "+id+")", append(x.Null, value.parameter)
		}
		x.copyTo(value.only.Pos)
		x.out.WriteString(id)
		x.copied += len(value.only.Text)
	}
	slices.Sort(x.Null)
	x.Null = slices.Compact(x.Null)
	return x.finish(), in.rows != nil
}

// extender writes an Extended.
type extender struct {
	Extended
	in  *Insert
	out strings.Builder
	// copied is the offset in the original text up to which out is written.
	copied int
}

func (x *extender) copyTo(offset int) {
	x.out.WriteString(x.in.text[x.copied:offset])
	x.copied = offset
}

// parameter returns the text of the next new parameter. highest is the highest original number before it.
func (x *extender) parameter(highest int) string {
	if all := &x.in.parameters; all.explicit {
		x.After = append(x.After, all.highest)
		return "?" + strconv.Itoa(all.highest+len(x.After))
	}
	x.After = append(x.After, highest)
	return "?"
}

func (x *extender) finish() Extended {
	if in := x.in; in.target != "" {
		// SQLite obeys the first clause for a column. The original one remains for its parameters.
		x.copyTo(in.conflictAt)
		x.out.WriteString(" ON CONFLICT (" + QuoteName(in.target) + ") DO NOTHING ")
	}
	x.copyTo(len(x.in.text))
	x.SQL = x.out.String()
	return x.Extended
}
