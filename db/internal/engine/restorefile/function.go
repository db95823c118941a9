package restorefile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// missingFunction finds the name in SQLite's errors for a function that it does not have. They have no code of their
// own.
var missingFunction = regexp.MustCompile(`(?:no such|unknown) function: ([^\s(]+)`)

// explainFunction adds to the error for an unknown function the indexes and tables that call it, and the remedy. Other
// errors are returned unchanged.
func explainFunction(conn *sqlite.Conn, failure error) error {
	if failure == nil {
		return nil
	}
	found := missingFunction.FindStringSubmatch(failure.Error())
	if found == nil {
		return failure
	}
	objects, err := readObjects(conn)
	var uses []string
	for _, o := range objects {
		switch {
		case !callsFunction(o.sql, found[1]):
		case o.kind == "index":
			uses = append(uses, fmt.Sprintf("the index %q of table %q calls it: "+
				"run this with sqlite3 on a copy of the file:\nDROP INDEX %s;", o.name, o.table, o.quoted()))
		case o.kind == "table":
			uses = append(uses, fmt.Sprintf("the table %q calls it: in the program that has the function, "+
				"copy its rows to a table without this constraint or generated column", o.name))
		}
	}
	if len(uses) == 0 {
		return errors.Join(failure, err)
	}
	return fmt.Errorf("%w: SQLite does not have the function %s, and %s", model.ErrNotRestorable, found[1],
		strings.Join(uses, "\nalso "))
}

// callsFunction reports whether a definition has a name before a parenthesis, inside of another one.
func callsFunction(sql, function string) bool {
	s, inside := sqltext.NewScanner(sql), false
	for before, t := s.Next(), s.Next(); t.Kind != sqltext.End; before, t = t, s.Next() {
		if t.Text != "(" {
			continue
		}
		if name, _ := before.Name(); inside && strings.EqualFold(name, function) {
			return true
		}
		inside = true
	}
	return false
}
