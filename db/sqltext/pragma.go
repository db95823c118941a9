package sqltext

// PragmaWithValue returns the name of the pragma in lower case, without its schema, if the first statement of a text is a
// PRAGMA with a value. Otherwise the name is empty.
func PragmaWithValue(text string) string {
	if h := ParseHead(text); h.HasValue {
		return h.Pragma()
	}
	return ""
}
