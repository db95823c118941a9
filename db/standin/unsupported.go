package standin

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Unsupported returns the error for a feature that needs SQLite in the process of the program. It matches
// [errors.ErrUnsupported].
func Unsupported(feature string) error { return unsupported(feature) }

type unsupported string

func (u unsupported) Error() string {
	return fmt.Sprintf("%s is not supported, because this program stores its data in rsqld, where SQLite runs on the nodes: "+
		"turn off what needs it, or build the program with its own driver", string(u))
}

func (unsupported) Is(target error) bool { return target == errors.ErrUnsupported }

// Refuse makes all later statements of a connection fail, after a call that has no error and cannot take effect.
func Refuse(c *Conn, feature string) { c.refusal = Unsupported(feature) }

// Refusal returns the error of Refuse, or nil.
func Refusal(c *Conn) error { return c.refusal }

// builtinVariable lists the functions of the program that rsqld's functions with the same names replace, separated by
// commas. Only the user can know that they have the same results.
const builtinVariable = "RSQLD_BUILTIN_FUNCTIONS"

// RegisterFunction makes the statements fail that call a function, unless RSQLD_BUILTIN_FUNCTIONS lists it. Programs
// register functions that they may never use.
func RegisterFunction(c *Conn, name string) {
	name = sqltext.FoldName(name)
	for builtin := range strings.SplitSeq(os.Getenv(builtinVariable), ",") {
		if sqltext.FoldName(strings.TrimSpace(builtin)) == name {
			return
		}
	}
	c.registered.add(callback{"function", name})
}

// RegisterCollation is RegisterFunction for a collation.
func RegisterCollation(c *Conn, name string) {
	c.registered.add(callback{"collation", sqltext.FoldName(name)})
}

// callback is a function or a collation of the program.
type callback struct{ kind, name string }

// refusal returns the error of a statement that uses the callback.
func (c callback) refusal() error {
	err := Unsupported(fmt.Sprintf("the program's %s %s", c.kind, c.name))
	if c == (callback{"function", "regexp"}) {
		return fmt.Errorf("%w; if it only calls Go's regexp.MatchString, set %s=regexp to use rsqld's function",
			err, builtinVariable)
	}
	return err
}

// callbacks is a set.
type callbacks map[callback]bool

func (all *callbacks) add(c callback) {
	if *all == nil {
		*all = make(callbacks)
	}
	(*all)[c] = true
}

// check returns an error if a statement uses one of them. The node cannot tell: it may have its own with the same name.
func (all callbacks) check(statement string) error {
	if len(all) == 0 {
		return nil
	}
	s, defines := sqltext.NewScanner(statement), sqltext.First(statement).Is("create")
	var before sqltext.Token
	for t, after := s.Next(), s.Next(); t.Kind != sqltext.End; before, t, after = t, after, s.Next() {
		name, isName := t.Name()
		isTable := before.Is("into", "table", "view", "exists", "references") || before.Text == "." || defines && before.Is("on")
		used := callback{name: sqltext.FoldName(name)}
		switch {
		case !isName:
		case before.Is("collate"):
			used.kind = "collation"
		case after.Text == "(" && !isTable, t.Is("like", "glob", "regexp", "match"):
			used.kind = "function"
		}
		if all[used] {
			return used.refusal()
		}
	}
	return nil
}

// ErrBackup is the error of the functions that copy a whole database.
var ErrBackup = fmt.Errorf("%w: this program stores its data in rsqld: use `rsqld backup` and `rsqld restore` to copy them",
	errors.ErrUnsupported)

// Limit is sqlite3_limit for the one limit that is equal in all clusters: the number of parameters of a statement.
func Limit(id, value int) (int, error) {
	const variableNumber, limit = 9, 32766
	if id != variableNumber || value >= 0 && value < limit {
		return -1, Unsupported(fmt.Sprintf("the use of SQLite's limit %d", id))
	}
	return limit, nil
}
