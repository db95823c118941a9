package sqlite

import (
	"errors"
	"strings"

	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/sqltext"
)

// SQLite takes an unknown name in double quotes for a text. Its one flag against this also applies to the views and
// triggers that a statement uses, and those of old files depend on such texts. Under Defaults.StrictQuotes the flag is
// therefore cleared only for a first attempt to compile a statement.

// QuotedStrings reports whether a new statement may have texts in double quotes.
func (c *Conn) QuotedStrings() bool { return !c.defaults.NoQuotedStrings && !c.hasStrictQuotes() }

func (c *Conn) hasStrictQuotes() bool {
	if c.defaults.NoQuotedStrings { // SQLite itself is strict
		return false
	}
	return c.switches&StrictQuotes != 0 || (c.defaults.StrictQuotes && c.switches&QuotedStrings == 0)
}

// compileStrictly compiles a statement unless its own text has an unknown name in double quotes.
func (c *Conn) compileStrictly(sql string, flags uint32) (s *Stmt, tail string, err error) {
	c.setFlag(lib.SQLITE_DqsDML, false)
	s, tail, err = c.compile(sql, false, flags)
	c.setFlag(lib.SQLITE_DqsDML, true)
	if name := unknownColumn(err); name != "" { // it may be that of a view or a trigger
		if own := c.checkQuotes(sql); own == nil {
			s, tail, err = c.compile(sql, false, flags)
		} else if !strings.HasPrefix(name, `"`+unknownColumn(own)+`"`) { // the first error has SQLite's advice
			err = own
		}
	}
	if s != nil {
		s.strict = true
	}
	return s, tail, err
}

// checkQuotes compiles a statement with backquotes instead of its double quotes. A name in those is never a text.
func (c *Conn) checkQuotes(sql string) error {
	statement, _ := sqltext.Split(sql)
	var strict strings.Builder
	scanner := sqltext.NewScanner(statement)
	for t := scanner.Token(); t.Kind != sqltext.End; t = scanner.Token() {
		if name, isName := t.Name(); isName && t.Text[0] == '"' {
			t.Text = " `" + strings.ReplaceAll(name, "`", "``") + "` "
		}
		strict.WriteString(t.Text)
	}
	s, _, err := c.compile(strict.String(), false, 0)
	if s != nil {
		s.finalize()
	}
	if failed, is := errors.AsType[*Error](err); is {
		failed.Offset = -1 // it refers to the other text
	}
	return err
}

// unknownColumn returns what follows "no such column" in an error, or "".
func unknownColumn(err error) (name string) {
	if failed, is := errors.AsType[*Error](err); is {
		_, name, _ = strings.Cut(failed.Message, "no such column: ")
	}
	return name
}
