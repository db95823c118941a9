package repl

import (
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// recalled returns an entry of the history for the line editor, which has one line. Line ends remain only where they
// have a meaning: within quotes, and around dot commands.
func recalled(entry string) string {
	var parts []string
	var sql strings.Builder
	endSQL := func() {
		text := strings.TrimSuffix(sql.String(), "\n")
		joined := joinLines(text)
		if first, _, _ := strings.Cut(joined, "\n"); isCommand(first) { // such as DROP and DATABASE on two lines
			joined = text
		}
		if joined != "" {
			parts = append(parts, joined)
		}
		sql.Reset()
	}
	splitter := newInputSplitter()
	for line := range strings.Lines(entry) {
		switch steps, err := stepsOf(splitter, line); {
		case err != nil:
			return entry
		case len(steps) == 1 && steps[0].isCommand:
			endSQL()
			parts = append(parts, strings.TrimRight(line, "\r\n"))
		default:
			sql.WriteString(line)
		}
	}
	endSQL()
	return strings.Join(parts, "\n")
}

// joinLines returns SQL with the same tokens, and without line ends and tabs between them.
func joinLines(sql string) string {
	var b strings.Builder
	tokens := sqltext.NewScanner(sql)
	for t := tokens.Token(); t.Kind != sqltext.End; t = tokens.Token() {
		text, isLast := t.Text, t.Pos+len(t.Text) == len(sql)
		switch {
		case t.Kind == sqltext.Space && (t.Pos == 0 || isLast):
			text = ""
		case t.Kind == sqltext.Space && strings.Trim(text, " ") != "":
			text = " "
		case t.Kind == sqltext.Comment && strings.HasPrefix(text, "--") && !isLast: // it would include the next lines
			text = "/* " + strings.ReplaceAll(singleSpaced(text[2:]), "*/", "* /") + " */"
		case t.Kind == sqltext.Comment && !t.Open:
			text = singleSpaced(text)
		}
		b.WriteString(text)
	}
	return b.String()
}

func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }
