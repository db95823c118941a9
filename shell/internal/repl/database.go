package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// A session has one database for its lifetime, so the shell changes the database by opening another session.

// listTimeout bounds the wait for the list of databases if only a note depends on it.
const listTimeout = 5 * time.Second

func databaseCommands() []Command {
	return []Command{
		{".use", "[NAME]", "continue in another database; this begins a new session. Without NAME, show the current one", 0, 1, dotUse},
		{".databases", "", "list the databases of the cluster", 0, 0, dotDatabases},
		{".database", "list | create NAME [--from NAME] [--max-size SIZE] | drop NAME [--yes] | limit NAME SIZE|off",
			"create, copy or drop a database, or limit its size; off selects the setting databases.max_bytes", 0, 6, dotDatabase},
	}
}

// CheckDatabaseName returns an error if no database can have a name. The error suggests the name in lower case.
func CheckDatabaseName(name string) error {
	err := db.CheckDatabaseName(name)
	if lower := strings.ToLower(name); err != nil && db.CheckDatabaseName(lower) == nil {
		return fmt.Errorf("%w; did you mean %s?", err, lower)
	}
	return err
}

// database returns the name of the session's database.
func (s *Shell) database() string {
	if named, is := s.Client.(interface{ Database() string }); is {
		return cmp.Or(visibleText(named.Database(), ""), driver.DefaultDatabase)
	}
	return driver.DefaultDatabase
}

// namedDatabase returns a text followed by the name of the session's database, or nothing in the default one.
func (s *Shell) namedDatabase(before string) string {
	if s.database() == driver.DefaultDatabase {
		return ""
	}
	return before + s.database()
}

func dotUse(ctx context.Context, s *Shell, args []string) error {
	if len(args) == 0 {
		fmt.Fprintln(s.Out(), s.database())
		return nil
	}
	name := args[0]
	if err := CheckDatabaseName(name); err != nil {
		return err
	}
	switch {
	case s.Open == nil:
		return errors.New("this shell cannot open another session")
	case s.Client.Transaction() != driver.TxNone:
		return errors.New("a transaction cannot span databases: end it with COMMIT or ROLLBACK first")
	}
	client, err := s.Open(ctx, name)
	if err != nil {
		return fmt.Errorf("the shell stays in database %s: %w", s.database(), err)
	}
	s.Selected = true
	return s.replaceClient(client)
}

// administer calls f with a session for commands about databases. That of the shell may belong to one that is dropped, before or
// by the command.
func (s *Shell) administer(ctx context.Context, f func(Client) error) error {
	if s.Open == nil || s.database() == driver.DefaultDatabase {
		return withUpgradeHint(ctx, s.Client, f(s.Client))
	}
	client, err := s.Open(ctx, "")
	if err != nil {
		return err
	}
	return errors.Join(f(client), client.Close())
}

// firstWithDatabases is the first execution version that has named databases.
const firstWithDatabases = 3

// withUpgradeHint adds the remedy to the error of a node whose program does not know the commands about databases.
func withUpgradeHint(ctx context.Context, c Client, err error) error {
	if !errors.Is(err, driver.ErrProtocol) {
		return err
	}
	status, unknown := control.New(c.Control).Status(ctx)
	version, malformed := strconv.Atoi(status["execution"])
	if unknown != nil || malformed != nil || version >= firstWithDatabases {
		return err
	}
	return fmt.Errorf("%w; named databases need execution version %d: upgrade all nodes, see `rsqld upgrade`", err, firstWithDatabases)
}

func dotDatabases(ctx context.Context, s *Shell, _ []string) error {
	return s.administer(ctx, func(c Client) error {
		results, err := c.Control(ctx, "databases")
		if err != nil {
			return err
		}
		if s.outputLayout().isForPeople() {
			results = readableDatabases{results}
		}
		return s.print(ctx, results, "")
	})
}

// readableDatabases is the list of databases with units for its sizes, and with headings that explain themselves.
type readableDatabases struct{ Results }

func (r readableDatabases) Columns() []driver.Column {
	headings := map[string]string{"bytes": "size", "max_bytes": "max size", "users": "bound users"}
	columns := slices.Clone(r.Results.Columns())
	for i, c := range columns {
		columns[i].Name = cmp.Or(headings[c.Name], c.Name)
	}
	return columns
}

func (r readableDatabases) Row() []any {
	row := slices.Clone(r.Results.Row())
	for i, c := range r.Results.Columns() {
		if n, is := row[i].(int64); is && strings.HasSuffix(c.Name, "bytes") {
			row[i] = byteSize(n)
		}
	}
	return row
}

func namesOf(list []control.Database) (names []string) {
	for _, database := range list {
		names = append(names, visibleText(database.Name, ""))
	}
	return names
}

// completeDatabases returns the names of the databases, or none if the cluster does not answer.
func (s *Shell) completeDatabases() (names []string) {
	ctx, cancel := context.WithTimeout(context.Background(), schemaTimeout)
	defer cancel()
	_ = s.administer(ctx, func(c Client) error { // a key has no place for an error
		list, err := control.New(c.Control).Databases(ctx)
		names = namesOf(list)
		return err
	})
	return names
}

// checkOmitted returns an error if the user has selected none of several databases, and so may expect that a backup, a
// dump or a restore covers the whole cluster.
func (s *Shell) checkOmitted(ctx context.Context, what string) error {
	if _, named := s.Client.(interface{ Database() string }); !named || s.Selected {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list, err := control.New(s.Client.Control).Databases(ctx)
	others := slices.DeleteFunc(namesOf(list), func(name string) bool { return name == s.database() })
	selector := "--database NAME"
	if s.typed {
		selector = ".use NAME"
	}
	switch {
	case err != nil:
		return fmt.Errorf("this %s covers only the database %s, and the cluster may have others: select one with %s: %w",
			what, s.database(), selector, err)
	case len(others) > 0:
		return fmt.Errorf("this %s covers only the database %s, not %s: select one with %s, or use `rsqld backup --all` "+
			"and `rsqld restore --all`", what, s.database(), SomeNames(others), selector)
	}
	return nil
}

// maxNames is the maximum number of names in a message.
const maxNames = 10

// SomeNames returns names as a part of a message. Of a long list it returns the first ones and the number of the others.
func SomeNames(names []string) string {
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %s more", strings.Join(names[:maxNames], ", "), thousands(int64(len(names)-maxNames)))
}
