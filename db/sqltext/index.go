package sqltext

// IndexTerms returns the columns and expressions of a valid CREATE INDEX, without ASC and DESC, and its condition or "".
func IndexTerms(create string) (terms []string, where string) {
	s := NewScanner(create)
	depth, begin, end := 0, 0, 0
	for t := s.Next(); t.Kind != End; t = s.Next() {
		switch {
		case depth == 0 && len(terms) > 0 && t.Is("where"):
			begin = t.Pos + len(t.Text)
			for t = s.Next(); t.Kind != End; t = s.Next() {
				where = create[begin : t.Pos+len(t.Text)]
			}
			return terms, where
		case depth == 0 && t.Text == "(":
			depth, begin, end = 1, t.Pos+1, t.Pos+1
		case depth == 1 && (t.Text == "," || t.Text == ")"):
			terms = append(terms, create[begin:end])
			begin, end = t.Pos+1, t.Pos+1
			if t.Text == ")" {
				depth = 0
			}
		case depth == 0:
		default:
			if t.Text == "(" {
				depth++
			} else if t.Text == ")" {
				depth--
			}
			if next := s; depth > 1 || !t.Is("asc", "desc") || !endsTerm(next.Next()) {
				end = t.Pos + len(t.Text)
			}
		}
	}
	return terms, ""
}

func endsTerm(t Token) bool { return t.Text == "," || t.Text == ")" }
