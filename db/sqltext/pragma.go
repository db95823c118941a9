package sqltext

// PragmaWithValue returns the name of the pragma in lower case, without its schema, if the first statement of a text is a
// PRAGMA with a value. Otherwise the name is empty.
func PragmaWithValue(text string) string {
	s := NewScanner(Skip(text))
	if !s.Take("pragma") {
		return ""
	}
	name, next := s.Next(), s.Next()
	if next.Text == "." {
		name, next = s.Next(), s.Next()
	}
	if next.Kind == End || next.Kind == Semicolon {
		return ""
	}
	unquoted, _ := name.Name()
	return FoldName(unquoted)
}
