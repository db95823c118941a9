package driver

import (
	"cmp"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// For SQLite, $2 is a name, and a node assigns positional arguments to names in the order of their appearance. Programs
// that use database/sql mean the second argument, as in modernc.org/sqlite and PostgreSQL. The driver therefore puts the
// arguments of such a text into the order in which the node takes them.

// arguments returns the arguments of database/sql as Request.Args.
func arguments(text string, args []driver.NamedValue) ([]any, error) {
	if len(args) > 0 && hasDollarNumber(text) {
		return arrange(text, args)
	}
	values := make([]any, len(args))
	for i, arg := range args {
		values[i] = arg.Value
		if arg.Name != "" {
			values[i] = sql.Named(arg.Name, arg.Value)
		}
	}
	return values, nil
}

func hasDollarNumber(text string) bool {
	if !strings.Contains(text, "$") {
		return false
	}
	s := sqltext.NewScanner(text)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Kind == sqltext.Parameter && dollarNumber(t.Text) > 0 {
			return true
		}
	}
	return false
}

// dollarNumber returns the number of a parameter such as $2, or zero. A cast of PostgreSQL, as in $2::text, is part of
// the name for SQLite.
func dollarNumber(parameter string) int {
	digits, dollar := strings.CutPrefix(parameter, "$")
	digits, _, _ = strings.Cut(digits, "::")
	number, err := strconv.Atoi(digits)
	if !dollar || err != nil {
		return 0
	}
	return number
}

// arrange returns a value for each parameter of each statement that has no named argument, followed by the named
// arguments. $N takes argument N, and any other parameter the argument at its position in its statement.
func arrange(text string, args []driver.NamedValue) (values []any, err error) {
	var named []any
	names := make(map[string]bool)
	for _, arg := range args {
		if arg.Name != "" {
			named, names[arg.Name] = append(named, sql.Named(arg.Name, arg.Value)), true
		}
	}
	highest := 0
	for text != "" {
		var statement string
		statement, text = sqltext.Split(text)
		for i, parameter := range sqltext.Parameters(statement) {
			if parameter != "" && names[parameter[1:]] {
				continue
			}
			number := cmp.Or(dollarNumber(parameter), i+1)
			if number > len(args) || args[number-1].Name != "" && isName(parameter) {
				return nil, argumentError("the parameter %s has no argument: %d are given", cmp.Or(parameter, "?"), len(args))
			}
			values, highest = append(values, args[number-1].Value), max(highest, number)
		}
	}
	if extra := slices.IndexFunc(args[highest:], func(arg driver.NamedValue) bool { return arg.Name == "" }); extra >= 0 {
		return nil, argumentError("no parameter takes argument %d: $1 is the first argument in every statement of the text", highest+extra+1)
	}
	return append(values, named...), nil
}

// isName reports whether a parameter has a name instead of a number.
func isName(parameter string) bool {
	return parameter != "" && parameter[0] != '?' && dollarNumber(parameter) == 0
}

// codeRange is SQLITE_RANGE, with which a node reports a wrong number of arguments.
const codeRange = 25

func argumentError(format string, args ...any) *Error {
	refused := sqlError(fmt.Sprintf(format, args...))
	refused.Code, refused.ExtendedCode = codeRange, codeRange
	return refused
}
