package model

import (
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Arguments are the arguments shared by the statements of a text. A named argument is the value of every parameter of
// that name (:name, @name, $name) in every statement. Positional arguments are assigned in order: each statement takes
// one for each parameter that has no named argument, from the lowest to the highest parameter number. Therefore "?2"
// takes the second argument that the preceding statements have not taken.
type Arguments struct {
	// named contains the packed value of each name. It is nil if there are no names.
	named map[string][]byte
	// positional contains the packed values that no statement has taken yet, and given contains all positional values.
	positional, given []byte
}

// NewArguments returns the arguments of a text. If a name occurs twice, the last value applies. A malformed row causes
// an error when a statement takes arguments from it.
func NewArguments(s *sqlpb.Statement) Arguments {
	row := s.Args
	var named map[string][]byte
	for _, name := range s.Names {
		value, rest, ok := wire.CutRow(row, 1)
		if !ok {
			break
		}
		if named == nil {
			named = make(map[string][]byte)
		}
		named[name], row = value, rest
	}
	return Arguments{named: named, positional: row, given: row}
}

// PositionalArguments returns the arguments in a packed row.
func PositionalArguments(row []byte) Arguments { return Arguments{positional: row, given: row} }

// Take returns the packed values for the parameters of the next statement. parameters are their names, see [Piece]. The
// error is an *ArgumentError if there are too few arguments, or if last is true and arguments are left over.
//
// The row shares memory with the arguments unless some parameters have named ones.
func (a *Arguments) Take(parameters []string, last bool) (row []byte, err error) {
	need, missing := 0, ""
	for _, name := range parameters {
		if _, named := a.named[name]; !named {
			need++
			missing = name
		}
	}
	row, rest, ok := wire.CutRow(a.positional, need)
	if !ok {
		return nil, a.tooFew(need, missing)
	}
	a.positional = rest
	if need < len(parameters) {
		row = a.merge(parameters, row)
	}
	if last {
		return row, CheckAllTaken(a)
	}
	return row, nil
}

// merge returns the values of all parameters in order, taking the positional ones from a row.
func (a *Arguments) merge(parameters []string, positional []byte) (row []byte) {
	for _, name := range parameters {
		value, named := a.named[name]
		if !named {
			value, positional, _ = wire.CutRow(positional, 1) // Take checked their number
		}
		row = append(row, value...)
	}
	return row
}

// RowFor is Take for a prepared statement. It determines the names of the parameters only if necessary.
func RowFor(a *Arguments, stmt *sqlite.Stmt, last bool) (row []byte, err error) {
	if a.named == nil {
		if row, rest, ok := wire.CutRow(a.positional, stmt.ParamCount()); ok && (len(rest) == 0 || !last) {
			a.positional = rest
			return row, nil
		}
	}
	return a.Take(Parameters(stmt), last)
}

// tooFew returns the error for a statement that needs more positional arguments than are left. missing is the name of a
// parameter without an argument, or empty.
func (a *Arguments) tooFew(need int, missing string) error {
	given, left, err := a.count()
	switch {
	case err != nil:
		return err
	case missing != "" && left == 0:
		return &ArgumentError{fmt.Sprintf("the parameter %q has no argument: give one of that name, "+
			"without the sign before it", missing)}
	case given == left:
		return &ArgumentError{fmt.Sprintf("the statement expects %s and got %d: give one for each parameter",
			plural(need), given)}
	}
	return &ArgumentError{fmt.Sprintf("the statement expects %s and got %d: of the %d given, "+
		"the statements before it took %d; give one for each parameter of all of them",
		plural(need), left, given, given-left)}
}

// CheckAllTaken returns an error if positional arguments are left over. Unused named arguments are permitted, because
// callers often pass one set of names to several texts.
func CheckAllTaken(a *Arguments) error {
	if len(a.positional) == 0 {
		return nil
	}
	given, left, err := a.count()
	if err != nil {
		return err
	}
	return &ArgumentError{fmt.Sprintf("the statement expects %s and got %d: leave out what no parameter takes",
		plural(given-left), given)}
}

// count returns the number of positional arguments, and how many of them no statement has taken.
func (a *Arguments) count() (given, left int, err error) {
	given, err = wire.CountValues(a.given)
	if err != nil {
		return 0, 0, &ArgumentError{err.Error()}
	}
	left, _ = wire.CountValues(a.positional) // a part of given, which is valid
	return given, left, nil
}

func plural(n int) string {
	if n == 1 {
		return "1 argument"
	}
	return fmt.Sprintf("%d arguments", n)
}

// Bind binds a packed row, which must have a value for each parameter.
func Bind(stmt *sqlite.Stmt, row []byte) error {
	for number := 1; len(row) > 0; number++ {
		v, rest, err := wire.CutValue(row)
		if err != nil {
			return &ArgumentError{err.Error()}
		}
		if err := bindValue(stmt, number, v); err != nil {
			return fmt.Errorf("binding argument %d: %w", number, err)
		}
		row = rest
	}
	return nil
}

func bindValue(stmt *sqlite.Stmt, number int, v wire.Value) error {
	switch v.Class {
	case wire.Integer:
		return stmt.BindInt64(number, v.Integer)
	case wire.Real:
		return stmt.BindFloat64(number, v.Real)
	case wire.Text:
		return stmt.BindTextBytes(number, v.Bytes)
	case wire.Blob:
		return stmt.BindBlob(number, v.Bytes)
	}
	return stmt.BindNull(number)
}

// Parameters returns the names of a statement's parameters, see [Piece].
func Parameters(stmt *sqlite.Stmt) []string {
	if stmt.ParamCount() == 0 {
		return nil
	}
	list := stmt.ParamNames()
	for i, name := range list {
		list[i] = ""
		if name != "" && name[0] != '?' { // for SQLite, "?NNN" is a name too
			list[i] = name[1:]
		}
	}
	return list
}
