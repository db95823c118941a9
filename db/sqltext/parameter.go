package sqltext

import "strconv"

// maxParameter is the highest number of a parameter that SQLite accepts.
const maxParameter = 32766

// Parameters returns the names of the parameters of one statement by their position, with their prefix, as
// https://sqlite.org/c3ref/bind_parameter_name.html does. The name is empty for ? and for a position that no parameter has.
// The result is nil if the statement has a parameter whose number SQLite refuses.
func Parameters(statement string) (names []string) {
	var n numbering
	s := NewScanner(statement)
	for t := s.Next(); t.Kind != End; t = s.Next() {
		number := n.add(t)
		if n.invalid {
			return nil
		}
		names = append(names, make([]string, n.highest-len(names))...)
		if number != 0 && t.Text != "?" && names[number-1] == "" {
			names[number-1] = t.Text
		}
	}
	return names
}

// numbering numbers the parameters of a statement as SQLite does (https://sqlite.org/lang_expr.html#varparam).
type numbering struct {
	highest int
	named   map[string]int
	// explicit is set after a parameter like ?1, implicit after any other, and invalid after a number that SQLite refuses.
	explicit, implicit, invalid bool
}

// add returns the number of the next token, or 0 if it is not a valid parameter.
func (n *numbering) add(t Token) (number int) {
	switch {
	case t.Kind != Parameter:
		return 0
	case t.Text == "?":
		number, n.implicit = n.highest+1, true
	case t.Text[0] == '?':
		number, _ = strconv.Atoi(t.Text[1:]) // the digits can only be too many, which gives the largest int
		n.explicit = true
	default:
		if n.named == nil {
			n.named = make(map[string]int)
		}
		if n.named[t.Text] == 0 {
			n.named[t.Text] = n.highest + 1
		}
		number, n.implicit = n.named[t.Text], true
	}
	if number < 1 || number > maxParameter {
		n.invalid = true
		return 0
	}
	n.highest = max(n.highest, number)
	return number
}
