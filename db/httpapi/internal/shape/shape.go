package shape

// Counts contains the numbers of the characters outside of strings that separate values.
type Counts struct {
	Commas, Members, Objects int
	// Outer contains the commas of the outermost array or object, and those of the ones directly within it.
	Outer [2]int
}

// Of returns the counts of a text.
func Of(text []byte) (c Counts) {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case '{':
			c.Objects++
			depth++
		case '[':
			depth++
		case '}', ']':
			depth--
		case ':':
			c.Members++
		case ',':
			if c.Commas++; depth > 0 && depth <= len(c.Outer) {
				c.Outer[depth-1]++
			}
		}
	}
	return c
}

// Elements returns an upper bound for the number of objects, and for that of the commas in arrays.
func (c Counts) Elements() int { return c.Objects + max(c.Commas-c.Members, 0) }
