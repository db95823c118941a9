package sqltext

import "strings"

// Scanner reads the tokens of a text (https://sqlite.org/src/file/src/tokenize.c). A copy of a Scanner continues
// independently at the same position.
type Scanner struct {
	text string
	pos  int
}

// NewScanner returns a Scanner at the beginning of text.
func NewScanner(text string) Scanner { return Scanner{text: text} }

// Token returns the next token, white space and comments included.
func (s *Scanner) Token() Token {
	rest := s.text[s.pos:]
	kind, length, open := scan(rest)
	t := Token{Kind: kind, Open: open, Pos: s.pos, Text: rest[:length]}
	s.pos += length
	return t
}

// Next returns the next token that is neither white space nor a comment.
func (s *Scanner) Next() Token {
	for {
		if t := s.Token(); t.Kind != Space && t.Kind != Comment {
			return t
		}
	}
}

// Take reads the next token if it is one of the keywords, and reports whether it was.
func (s *Scanner) Take(keywords ...string) bool {
	after := *s
	if !after.Next().Is(keywords...) {
		return false
	}
	*s = after
	return true
}

// Rest returns the unread text without leading white space, comments and semicolons (see [Skip]). It is empty if no
// statement follows.
func (s *Scanner) Rest() string { return Skip(s.text[s.pos:]) }

// Classes of bytes.
const (
	space     = 1 << iota // as C's isspace
	name                  // may continue a name
	digit                 // 0 to 9
	digits                // a digit, or _ between two
	hexDigit              // 0 to 9, a to f
	hexDigits             // a hexDigit, or _ between two
	filler                // a semicolon, or the beginning of white space
	simple                // is no semicolon, and opens no quotation, comment or named parameter
)

var classes = func() (c [256]uint8) {
	for b := range c {
		switch {
		case b == ' ' || '\t' <= b && b <= '\r':
			c[b] = space
		case '0' <= b && b <= '9':
			c[b] = name | digit | digits | hexDigit | hexDigits
		case 'a' <= b|0x20 && b|0x20 <= 'f' && b < 0x80:
			c[b] = name | hexDigit | hexDigits
		case b == '_':
			c[b] = name | digits | hexDigits
		case 'a' <= b|0x20 && b|0x20 <= 'z' || b == '$' || b >= 0x80:
			c[b] = name
		}
		if strings.ContainsRune("; \t\r\n\f", rune(b)) {
			c[b] |= filler
		}
		if !strings.ContainsRune(";'\"`[-/:@#$", rune(b)) {
			c[b] |= simple
		}
	}
	return c
}()

// span returns the offset of the first byte at or after from that has none of the classes.
func span(text string, from int, class uint8) int {
	for from < len(text) && classes[text[from]]&class != 0 {
		from++
	}
	return from
}

// byteAt returns the byte at offset i, or 0 after the end.
func byteAt(text string, i int) byte {
	if i < len(text) {
		return text[i]
	}
	return 0
}

// scan returns the kind and the length of the first token of text.
func scan(text string) (kind Kind, length int, open bool) {
	if text == "" {
		return End, 0, false
	}
	switch b := text[0]; b {
	case ' ', '\t', '\n', '\f', '\r': // a vertical tab is white space only after other white space
		return Space, span(text, 1, space), false
	case ';':
		return Semicolon, 1, false
	case '\'', '"', '`':
		return quoted(text, b)
	case '[':
		if end := strings.IndexByte(text, ']'); end >= 0 {
			return Name, end + 1, false
		}
		return Illegal, len(text), true
	case '?':
		return Parameter, span(text, 1, digit), false
	case ':', '@', '#', '$':
		kind, length = parameter(text)
		return kind, length, false
	case '(', ')', ',', '+', '*', '%', '&', '~', '=', '<', '>', '|', '!', '-', '/', '.':
		return operator(text)
	case 'x', 'X':
		if byteAt(text, 1) == '\'' {
			return blob(text)
		}
	case '\xef':
		if strings.HasPrefix(text, "\ufeff") {
			return Space, len("\ufeff"), false
		}
	}
	switch class := classes[text[0]]; {
	case class&digit != 0:
		kind, length = number(text)
		return kind, length, false
	case class&name != 0:
		return Word, span(text, 1, name), false
	}
	return Illegal, 1, false
}

// quoted scans a text between quotes. A doubled quote is part of the text.
func quoted(text string, quote byte) (kind Kind, length int, open bool) {
	kind = Name
	if quote == '\'' {
		kind = String
	}
	for end := 1; ; end++ {
		i := strings.IndexByte(text[end:], quote)
		if i < 0 {
			return Illegal, len(text), true
		}
		if end += i + 1; byteAt(text, end) != quote {
			return kind, end, false
		}
	}
}

// blob scans x'…'. A malformed literal ends at the next quote.
func blob(text string) (kind Kind, length int, open bool) {
	end := span(text, 2, hexDigit)
	if byteAt(text, end) == '\'' && end%2 == 0 {
		return Blob, end + 1, false
	}
	i := strings.IndexByte(text[end:], '\'')
	if i < 0 {
		return Illegal, len(text), true
	}
	return Illegal, end + i + 1, false
}

// operator scans an operator, or a comment or number that begins like one.
func operator(text string) (kind Kind, length int, open bool) {
	second := byteAt(text, 1)
	switch b := text[0]; {
	case b == '-' && second == '-':
		if end := strings.IndexByte(text, '\n'); end >= 0 {
			return Comment, end, false
		}
		return Comment, len(text), true
	case b == '/' && second == '*' && len(text) > 2: // at the end of a text, /* is two operators
		if i := strings.Index(text[2:], "*/"); i >= 0 {
			return Comment, i + 4, false
		}
		return Comment, len(text), true
	case b == '.' && classes[second]&digit != 0:
		kind, length = number(text)
		return kind, length, false
	case b == '-' && second == '>' && byteAt(text, 2) == '>':
		return Operator, 3, false
	case b == '-' && second == '>', (b == '=' || b == '!' || b == '<' || b == '>') && second == '=',
		b == '<' && (second == '<' || second == '>'), b == '>' && second == '>', b == '|' && second == '|':
		return Operator, 2, false
	case b == '!':
		return Illegal, 1, false
	}
	return Operator, 1, false
}

// number scans a number. If a name follows it without white space, both are one Illegal token.
func number(text string) (kind Kind, length int) {
	end := 0
	if text[0] == '0' && byteAt(text, 1)|0x20 == 'x' && classes[byteAt(text, 2)]&hexDigit != 0 {
		end = span(text, 3, hexDigits)
	} else {
		end = span(text, 0, digits)
		if byteAt(text, end) == '.' {
			end = span(text, end+1, digits)
		}
		if byteAt(text, end)|0x20 == 'e' {
			exponent := end + 1
			if sign := byteAt(text, exponent); sign == '+' || sign == '-' {
				exponent++
			}
			if classes[byteAt(text, exponent)]&digit != 0 {
				end = span(text, exponent, digits)
			}
		}
	}
	if length = span(text, end, name); length > end {
		return Illegal, length
	}
	return Number, end
}

// parameter scans a parameter with a name, which may contain :: and end with text in parentheses.
func parameter(text string) (kind Kind, length int) {
	kind = Illegal // without a name
	for i := 1; ; i++ {
		switch b := byteAt(text, i); {
		case classes[b]&name != 0:
			kind = Parameter
		case b == ':' && byteAt(text, i+1) == ':':
			i++
		case b == '(' && kind == Parameter:
			for i++; byteAt(text, i) != 0 && text[i] != ')' && classes[text[i]]&space == 0; i++ {
			}
			if byteAt(text, i) != ')' {
				return Illegal, i
			}
			return Parameter, i + 1
		default:
			return kind, i
		}
	}
}
