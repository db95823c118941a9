package sqltext

import "strconv"

// maxParameter is the highest number of a parameter that SQLite accepts.
const maxParameter = 32766

// Parameters returns the names of the parameters of one statement by their position, with their prefix, as
// https://sqlite.org/c3ref/bind_parameter_name.html does. The name is empty for ? and for a position that no parameter has.
// The result is nil if the statement has a parameter whose number SQLite refuses.
func Parameters(statement string) (names []string) {
	named := make(map[string]bool)
	for s := NewScanner(statement); len(names) <= maxParameter; {
		switch t := s.Next(); {
		case t.Kind == End:
			return names
		case t.Kind != Parameter, named[t.Text]:
		case t.Text == "?":
			names = append(names, "")
		case t.Text[0] != '?':
			names, named[t.Text] = append(names, t.Text), true
		default:
			number, err := strconv.Atoi(t.Text[1:])
			if err != nil || number < 1 || number > maxParameter {
				return nil
			}
			names = append(names, make([]string, max(number-len(names), 0))...)
			if names[number-1] == "" {
				names[number-1] = t.Text
			}
		}
	}
	return nil
}
