package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// fail prints an error, unless it was printed before. It returns nil if the script continues, and otherwise
// errReported, errInterrupted or an *Exit. name is the name of the script, or empty for text that the user typed.
func (s *Shell) fail(statement Statement, name string, err error) error {
	var exit *Exit
	switch {
	case err == nil || errors.As(err, &exit) || errors.Is(err, errReported):
		return err
	case errors.Is(err, errInterrupted):
		if found, is := errors.AsType[*driver.Error](err); is {
			s.report(statement, name, found)
		}
		return errInterrupted
	}
	s.report(statement, name, err)
	s.failures++
	if s.keep {
		return nil
	}
	return errReported
}

// warnf prints a warning about input that the shell accepts.
func (s *Shell) warnf(format string, args ...any) {
	fmt.Fprintln(s.Stderr, "warning:", Visible(fmt.Sprintf(format, args...)))
}

// report prints an error: the reason, the place, the source line with a caret below it, and a hint.
//
//	error: no such column: nme
//	  at setup.sql:3
//	  select nme from users
//	         ^
//	hint: did you mean users.name?
func (s *Shell) report(statement Statement, name string, err error) {
	found, _ := errors.AsType[*driver.Error](err)
	var b strings.Builder
	b.WriteString(s.message(text.FgRed, "error", err.Error()))
	offset := -1
	if found != nil && found.Class == driver.ClassSQL {
		offset = locate(statement.Text, found)
	}
	if name != "" && statement.Line > 0 {
		line := statement.Line
		if offset >= 0 {
			line += strings.Count(statement.Text[:offset], "\n")
		}
		fmt.Fprintf(&b, "  at %s:%d\n", name, line)
	}
	if offset >= 0 {
		columns := sourceColumns
		if width := s.width(); width > 0 {
			columns = min(columns, max(minWrap, width-4)) // of the indentation and the two marks
		}
		source, column := sourceLine(statement.Text, offset, columns)
		fmt.Fprintf(&b, "  %s\n  %s^\n", source, strings.Repeat(" ", column))
	}
	if found != nil {
		hint := s.hint(found, statement.Text)
		switch state := s.Client.Transaction(); {
		case state == driver.TxFailed:
			hint = "the transaction was rolled back; end it with ROLLBACK;"
		case state == driver.TxNone && found.Retry == driver.RetryTransaction:
			hint = "the transaction was rolled back, and its results are not valid; run it again from BEGIN"
		}
		if hint = cmp.Or(s.reading.foreignHint(statement, found), hint); hint != "" {
			b.WriteString(s.message(text.FgCyan, "hint", hint))
		}
	}
	if hint := s.wayOut(err); hint != "" {
		b.WriteString(s.message(text.FgCyan, "hint", hint))
	}
	if name != "" && !utf8.ValidString(statement.Text) {
		const hint = "the script is not UTF-8: save it as UTF-8, or convert it with `iconv -f ENCODING -t UTF-8`"
		b.WriteString(s.message(text.FgCyan, "hint", hint))
	}
	fmt.Fprint(s.Stderr, b.String())
}

// message returns a message of a kind, such as error, for the width of the terminal.
func (s *Shell) message(color text.Color, kind, message string) string {
	message = Wrap(kind+": "+visibleText(message, ""), s.width())
	if s.Color {
		kind, message, _ = strings.Cut(message, ":")
		return text.Colors{color}.Sprint(kind+":") + message + "\n"
	}
	return message + "\n"
}

// named contains patterns that find the name in an error message of SQLite.
var named = []struct {
	kind    string
	pattern *regexp.Regexp
}{
	{"column", regexp.MustCompile(`^no such column: (.+?)(?: - should this be a string.*)?$`)},
	{"column", regexp.MustCompile(`^table \S+ has no column named (.+)$`)},
	{"column", regexp.MustCompile(`^ambiguous column name: (.+)$`)},
	{"table", regexp.MustCompile(`^no such (?:table|view): (.+)$`)},
	{"function", regexp.MustCompile(`^no such function: (.+)$`)},
	{"keyword", regexp.MustCompile(`^near "(.+)": syntax error$`)},
	{"parameter", regexp.MustCompile(`^the parameter "(.+)" has no argument`)},
	{"position", regexp.MustCompile(`^the statement expects (\d+) arguments? and got 0`)},
}

// subject returns the kind and the name that an error message of SQLite refers to, without the schema or table before
// the name.
func subject(message string) (kind, name string) {
	for _, n := range named {
		if m := n.pattern.FindStringSubmatch(message); m != nil {
			name = m[1]
			if n.kind != "keyword" {
				name = name[strings.LastIndexByte(name, '.')+1:]
			}
			return n.kind, name
		}
	}
	return "", ""
}

// locate returns the byte offset of an error in the statement's text, or -1 if it is not known. SQLite does not report
// the offset of every missing name; if the name occurs only once in the text, its offset is returned.
func locate(sql string, err *driver.Error) int {
	if err.Offset >= 0 && err.Offset < len(sql) {
		return err.Offset
	}
	_, name := subject(err.Message)
	place, s := -1, sqltext.NewScanner(sql)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if found, ok := t.Name(); !ok || t.Kind == sqltext.String || !sameName(found, name) {
			continue
		}
		if place >= 0 {
			return -1
		}
		place = t.Pos
	}
	return place
}

// sourceColumns is the maximum length of a source line that is shown with an error.
const sourceColumns = 100

// sourceLine returns the line of sql that contains offset, shortened to a number of characters, and the column of offset in it.
func sourceLine(sql string, offset, columns int) (line string, column int) {
	begin := strings.LastIndexByte(sql[:offset], '\n') + 1
	before := sql[begin:offset]
	after, _, _ := strings.Cut(sql[offset:], "\n")
	head, tail := []rune(before), []rune(strings.TrimRight(after, " \r"))
	mark, rest := "", ""
	if len(head) > columns*2/3 {
		head, mark = head[len(head)-columns*2/3:], "…"
	}
	if len(head)+len(tail) > columns {
		tail, rest = tail[:columns-len(head)], "…"
	}
	shown := mark + oneLine(string(head))
	return shown + oneLine(string(tail)) + rest, text.StringWidthWithoutEscSequences(shown)
}

func oneLine(part string) string {
	return visibleText(strings.ReplaceAll(part, "\t", " "), "")
}

// advice contains the hint for each class of error.
var advice = map[driver.Class]string{
	driver.ClassBusy:     "nothing was executed, and the statement can be retried",
	driver.ClassNoQuorum: "nothing was executed; .nodes shows which nodes are reachable, and reads at .level local still work",
	driver.ClassOutcomeUnknown: "the write may have been executed, or may still be: " +
		"retry it only if a unique key prevents a duplicate",
	driver.ClassExecuted:     "the statement was executed, and only its rows are missing: do not retry it",
	driver.ClassStale:        "this node has not applied all that the session has seen; try again, or read older data with .level local",
	driver.ClassTooLarge:     "split the statement into smaller ones",
	driver.ClassDenied:       "",
	driver.ClassDiskFull:     "nothing was executed; free space on the disks, or delete rows while their reserve lasts",
	driver.ClassCancelled:    "the statement was cancelled and changed nothing",
	driver.ClassShuttingDown: "the node cannot serve this request now; try again later or on another node",
	driver.ClassProtocol:     "",
}

// adviceWithoutQuorum returns the hint for a subcommand, whose user cannot type the commands of the shell.
func adviceWithoutQuorum(o Operation) string {
	const nodes = "`rsqld nodes` shows which nodes are reachable"
	switch o.(type) {
	case Backup, Dump:
		return "use --local to copy the state of this node, which may be outdated; " + nodes
	}
	return "nothing was executed; " + nodes
}

// equivalents are what SQLite or the shell has instead of the functions and tables of other databases.
var equivalents = map[string]string{
	"now": "CURRENT_TIMESTAMP", "getdate": "CURRENT_TIMESTAMP", "nvl": "ifnull", "len": "length", "version": "sqlite_version",
	"pg_stat_activity": ".sessions", "pg_stat_statements": ".top",
	"tables": "sqlite_schema", "pg_tables": "sqlite_schema", "columns": "pragma_table_info",
}

// hint returns what the user can do about an error, or an empty string.
func (s *Shell) hint(err *driver.Error, sql string) string {
	if err.Class == driver.ClassNoDatabase && s.typed {
		return ".databases lists the databases, and .use NAME selects one"
	}
	if err.Class == driver.ClassTooLarge && strings.Contains(err.Message, "databases.max_bytes") {
		return "" // smaller statements do not help, and the message has the remedy
	}
	if err.Class == driver.ClassNoQuorum && s.operation != nil {
		return adviceWithoutQuorum(s.operation)
	}
	if err.Class != driver.ClassSQL {
		return advice[err.Class]
	}
	kind, name := subject(err.Message)
	name = strings.Trim(name, "\"`[]'")
	near := ""
	switch kind {
	case "":
		return ""
	case "parameter":
		return "use .parameter set " + name + " VALUE"
	case "position":
		return "use a parameter with a name, such as :id, and .parameter set id VALUE"
	case "keyword":
		near = strings.ToUpper(sqltext.Nearest(name, keywords))
		if i := slices.IndexFunc(keywords, func(k string) bool { return strings.HasPrefix(k, strings.ToUpper(name)) }); i >= 0 && len(name) > 2 {
			near = keywords[i]
		}
		if sameName(near, name) {
			return ""
		}
	default:
		s.refresh(context.Background(), kind == "function")
		near = s.schema.nearest(kind, name, sql)
	}
	if other, known := equivalents[sqltext.FoldName(name)]; known && (kind == "function" || kind == "table" && near == "") {
		near = other
	}
	if near == "" || kind == "function" && sameName(near, name) { // only reads have the extensions of a program
		return ""
	}
	return "did you mean " + near + "?"
}
