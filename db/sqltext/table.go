package sqltext

// A StoredColumn is a generated column whose value is stored.
type StoredColumn struct{ Name, Expression string }

// TableExpressions returns the expressions of the CHECK constraints and of the stored columns in a CREATE TABLE, each in
// its parentheses.
func TableExpressions(create string) (checks []string, stored []StoredColumn) {
	var (
		column           string // the first word of the current definition
		previous, before Token  // before precedes the parenthesis at begin
		depth, begin     int
	)
	s := NewScanner(create)
	for t := s.Next(); t.Kind != End; previous, t = t, s.Next() {
		switch {
		case t.Text == "(":
			depth++
			if depth == 2 {
				before, begin = previous, t.Pos
			}
		case t.Text == ")":
			depth--
			if depth == 1 && before.Is("check") {
				checks = append(checks, create[begin:t.Pos+1])
			} else if depth == 1 && before.Is("as") && s.Take("stored") {
				stored = append(stored, StoredColumn{column, create[begin : t.Pos+1]})
			}
		case depth == 1 && (previous.Text == "(" || previous.Text == ","):
			column, _ = t.Name()
		}
	}
	return checks, stored
}

// PatternOperands reports whether a statement may call LIKE or GLOB. It also returns the names that stand directly before
// these operators.
func PatternOperands(sql string) (names []string, calls bool) {
	var operand Token
	s := NewScanner(sql)
	for t := s.Next(); t.Kind != End; t = s.Next() {
		if word, _ := t.Name(); t.Kind != String && (FoldName(word) == "like" || FoldName(word) == "glob") {
			calls = true
			if name, is := operand.Name(); is && operand.Kind != String {
				names = append(names, name)
			}
		}
		if !t.Is("not") {
			operand = t
		}
	}
	return names, calls
}
