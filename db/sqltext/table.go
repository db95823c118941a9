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

// Mentions reports whether a statement contains a name, also in single quotes.
func Mentions(sql, name string) bool {
	return hasWord(sql, func(_ Token, word string) bool { return word == FoldName(name) })
}

// MayMatchPatterns reports whether a statement may call LIKE or GLOB.
func MayMatchPatterns(sql string) bool {
	return hasWord(sql, func(t Token, word string) bool { return t.Kind != String && (word == "like" || word == "glob") })
}

func hasWord(sql string, wanted func(t Token, folded string) bool) bool {
	s := NewScanner(sql)
	for t := s.Next(); t.Kind != End; t = s.Next() {
		if word, is := t.Name(); is && wanted(t, FoldName(word)) {
			return true
		}
	}
	return false
}
