package stateless

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// sessionPragmas contains the pragmas whose value lasts for a session, each with a further way to get its effect.
// The loss of defer_foreign_keys needs no check, because a write that depends on it fails.
var sessionPragmas = map[string]string{
	"foreign_keys":       ", or change the default with `rsqld set sql.foreign_keys=on` or `off`, or `sql.foreign_keys.NAME` for one database",
	"legacy_alter_table": "",
	"recursive_triggers": ", or change the default with `rsqld set sql.recursive_triggers=on` or `off`",
}

// ErrNotKept is the error of a request that changes a pragma for later requests.
var ErrNotKept = errors.New("nothing was executed")

// CheckPragmas returns [ErrNotKept] if the statements of a request change a pragma of the session, and no statement after that
// may write. The change can then only be meant for later requests. A pragma that names the value of a new session is accepted.
// conn must be a new session, and remains one.
func CheckPragmas(ctx context.Context, conn *driver.Conn, statements iter.Seq[string]) error {
	unused := make(map[string]string) // the last statement that sets a pragma, by its name
	for statement := range statements {
		name := sqltext.PragmaWithValue(statement)
		if _, lasts := sessionPragmas[name]; lasts {
			unused[name] = statement
		} else if len(unused) > 0 && mayWrite(statement) {
			clear(unused)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unused)) {
		changes, err := changesValue(ctx, conn, name, unused[name])
		if err != nil {
			return err
		}
		if changes {
			return fmt.Errorf("pragma %s lasts only until the end of its request, and no write follows it; %w: send it in one request with the writes that need it%s",
				name, ErrNotKept, sessionPragmas[name])
		}
	}
	return nil
}

// mayWrite reports whether a statement may change rows or the schema.
func mayWrite(statement string) bool {
	return !sqltext.IsSelect(statement) && !sqltext.First(statement).Is("pragma", "begin", "commit", "end", "rollback", "savepoint", "release")
}

// changesValue reports whether a statement changes the value of a pragma. The node decides what its argument means.
func changesValue(ctx context.Context, conn *driver.Conn, name, statement string) (changes bool, err error) {
	state := conn.State()
	defer func() { err = errors.Join(err, conn.SetState(state)) }()
	read := driver.Statement{SQL: "PRAGMA " + name}
	results, err := conn.Execute(ctx, driver.Request{
		Statements: []driver.Statement{read, {SQL: statement}, read}, ReadOnly: true,
	})
	if err != nil {
		return false, err
	}
	var values []any
	for results.NextResult() {
		for results.Next() {
			values = append(values, results.Row()[0])
		}
	}
	if err := cmp.Or(results.Err(), results.Close()); err != nil {
		return false, err
	}
	return len(slices.Compact(values)) > 1, nil
}
