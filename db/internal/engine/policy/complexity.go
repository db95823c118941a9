package policy

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Limits for the length of a statement. Like those for its expansion, they are fixed.
const (
	// MaxReadTokens and MaxWriteTokens (max_tokens) are the maximum numbers of tokens of a read and a write. SQLite
	// compiles a million tokens in 0.1 to 0.4 s.
	MaxReadTokens  = 1 << 20
	MaxWriteTokens = 1 << 19
	// SelectTokens is the number of tokens that a SELECT counts as, because SQLite has to plan it.
	SelectTokens = 50
	// maxValuesBytes (max_values_bytes) is the maximum size of the rows of data that do not count as tokens.
	maxValuesBytes = 4 << 20
	// maxHeldValues (max_held_values) is the maximum number of values in those of them that SQLite keeps as a tree,
	// with about 128 bytes for each. A row and a call count as groupValues more. After WITH they count twice, because a
	// use copies them.
	maxHeldValues = 1 << 21
	groupValues   = 3
	// maxNameComparisons (max_name_comparisons) limits SQLite's searches in its lists of named and numbered parameters,
	// of common table expressions and of windows. It permits each of 32766 parameters once.
	maxNameComparisons = 1 << 29
)

// checkTokens returns a *LimitError if a statement has more than limit tokens in an execution version, or too many
// names.
func checkTokens(statement string, limit int, version uint32) error {
	if len(statement) <= limit*len("select")/SelectTokens {
		return nil
	}
	count := countTokens(statement)
	switch {
	case model.LinearCompilation.In(version) && count.names.comparisons > maxNameComparisons:
		return model.TooLarge("max_name_comparisons", maxNameComparisons,
			"comparisons of the names of parameters, common table expressions and windows in one statement")
	case count.tokens <= limit:
		return nil
	case !model.LongValues.In(version) || onlyNames(statement) || count.tokens-count.dataTokens > limit:
		return model.TooLarge("max_tokens", int64(limit), "tokens in one statement, where each SELECT counts as 50")
	case count.dataBytes > maxValuesBytes:
		return model.TooLarge("max_values_bytes", maxValuesBytes, "bytes in the VALUES lists of one statement")
	case count.heldValues > maxHeldValues:
		return model.TooLarge("max_held_values", maxHeldValues, "values in rows of VALUES that call functions or "+
			"follow WITH, where each row and call counts as 3 more, and all twice after WITH")
	}
	return nil
}

// tokenCount estimates the cost of compiling a statement. A row of data is a row of a VALUES list that has only
// literals, parameters and calls of functions with them. Its cost is linear, which is not so for operators and
// subqueries.
type tokenCount struct {
	tokens                int // of the whole statement
	dataTokens, dataBytes int // of the rows of data
	heldValues            int
	names                 nameCount
}

// nameCount estimates how many names SQLite compares. It searches each of its lists from the beginning.
type nameCount struct {
	comparisons int64
	// positions contains the position of each parameter in its list.
	positions map[string]int
	// definitions is the number of common table expressions and windows.
	definitions int
	previous    sqltext.Token
}

func (n *nameCount) add(t sqltext.Token) {
	switch {
	case t.Kind == sqltext.Parameter && t.Text != "?":
		position, known := n.positions[t.Text]
		if !known {
			position = len(n.positions)
			if n.positions == nil {
				n.positions = make(map[string]int)
			}
			if n.comparisons <= maxNameComparisons { // this bounds the memory
				n.positions[t.Text] = position
			}
		}
		n.comparisons += int64(position)
	case t.Text == "(" && n.previous.Is("as", "materialized"):
		n.comparisons += int64(n.definitions)
		n.definitions++
	}
	n.previous = t
}

func countTokens(statement string) (c tokenCount) {
	s, with := sqltext.NewScanner(statement), false
	for t := c.next(&s); t.Kind != sqltext.End; t = c.next(&s) {
		with = with || t.Is("with")
		if t.Is("values") {
			c.list(&s, with)
		}
	}
	return c
}

// next reads and counts a token.
func (c *tokenCount) next(s *sqltext.Scanner) sqltext.Token {
	t := s.Next()
	c.names.add(t)
	if t.Is("select") {
		c.tokens += SelectTokens
	}
	if t.Kind != sqltext.End {
		c.tokens++
	}
	return t
}

// take reads and counts the next token if it has a text.
func (c *tokenCount) take(s *sqltext.Scanner, text string) bool {
	if after := *s; after.Next().Text != text {
		return false
	}
	c.next(s)
	return true
}

// list reads the rows after VALUES. SQLite compiles a constant row at once and frees it, unless the row follows WITH or
// one that is not constant (sqlite3MultiValues). Each run of constant rows becomes a subquery.
func (c *tokenCount) list(s *sqltext.Scanner, with bool) {
	afterConstant, copies := false, 1
	if with {
		copies = 2
	}
	for more := true; more && c.take(s, "("); {
		before := c.tokens - 1
		r := c.row(s)
		more = c.take(s, ",")
		if r.isData {
			c.dataTokens += c.tokens - before
			c.dataBytes += r.bytes
		}
		constant := r.isData && r.groups == 1 && !with
		if r.isData && !(constant && afterConstant) {
			c.heldValues += copies * (r.values + groupValues*r.groups)
		}
		if afterConstant && !constant {
			c.heldValues += SelectTokens
		}
		afterConstant = constant
	}
}

// valuesRow describes a row of a VALUES list.
type valuesRow struct {
	isData         bool
	values, groups int // groups are the row and its calls
	bytes          int // without white space, and with the comma after the row
}

// row reads a row after its opening parenthesis.
func (c *tokenCount) row(s *sqltext.Scanner) valuesRow {
	r := valuesRow{isData: true, groups: 1, bytes: len("(,")}
	previous := sqltext.Token{Kind: sqltext.Operator, Text: "("}
	for depth := 1; depth > 0; {
		t := c.next(s)
		r.bytes += len(t.Text)
		r.isData = r.isData && continuesData(previous, t)
		switch {
		case t.Kind == sqltext.End:
			return r
		case t.Text == "(":
			depth++
		case t.Text == ")":
			depth--
		case t.Kind == sqltext.Word && !t.Is("null", "true", "false"): // CURRENT_TIME is a call too
			r.groups++
			r.values++
		case t.Kind != sqltext.Operator:
			r.values++
		}
		previous = t
	}
	return r
}

// continuesData reports whether a token may follow another one in a row of data.
func continuesData(previous, t sqltext.Token) bool {
	begins := previous.Text == "(" || previous.Text == ","
	switch t.Kind {
	case sqltext.Number:
		return begins || previous.Text == "-" || previous.Text == "+"
	case sqltext.String, sqltext.Blob, sqltext.Parameter:
		return begins
	case sqltext.Word:
		return begins && !t.Is("select", "values", "not")
	}
	switch t.Text {
	case "-", "+":
		return begins
	case "(":
		return previous.Kind == sqltext.Word
	}
	return t.Text == "," || t.Text == ")"
}

// ShortText is the maximum length of a short statement in bytes. SQLite compiles it in less than 0.1 s.
const ShortText = 64 << 10

// Expensive reports whether SQLite may need more than 0.1 s for work of a text that no budget counts: a statement is
// long, maintains a full-text index, or is an ALTER TABLE, for which SQLite compiles all views and triggers.
func Expensive(text string) bool {
	for text != "" {
		statement, rest := sqltext.Split(text)
		if len(statement) > ShortText || sqltext.First(statement).Is("alter") || MaintainsIndex(statement) {
			return true
		}
		text = rest
	}
	return false
}
