package repl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Database is the Operation of .database.
type Database struct {
	Action, Name string
	control.DatabaseOptions
	Yes bool
}

// parseDatabaseOrder parses the arguments of .database, which lists the databases without any, as in sqlite3.
func parseDatabaseOrder(args []string) (o Database, err error) {
	if len(args) == 0 {
		return Database{Action: "list"}, nil
	}
	if err := oneOf("action", args[0], []string{"create", "drop", "limit", "list"}); err != nil {
		return o, err
	}
	o.Action = args[0]
	var words, sizes, sources []string
	values := map[string]*[]string{"--max-size": &sizes, "--from": &sources}
	for rest := args[1:]; len(rest) > 0; rest = rest[1:] {
		switch option, value, valued := strings.Cut(rest[0], "="); {
		case o.Action == "drop" && rest[0] == "--yes":
			o.Yes = true
		case o.Action == "create" && values[option] != nil && (valued || len(rest) > 1):
			if !valued {
				value, rest = rest[1], rest[1:]
			}
			*values[option] = append(*values[option], value)
		default:
			words = append(words, rest[0])
		}
	}
	if o.Action == "list" && len(words) == 0 {
		return o, nil
	}
	if o.Action == "limit" && len(words) == 2 {
		words, sizes = words[:1], words[1:]
	}
	if o.Action == "list" || len(words) != 1 || len(sizes) > 1 || len(sources) > 1 || o.Action == "limit" && sizes == nil {
		return o, fmt.Errorf("usage: %s", databaseCommands()[2].synopsis())
	}
	o.Name = words[0]
	if err = CheckDatabaseName(o.Name); err == nil && sizes != nil {
		o.MaxBytes, err = control.ParseSizeLimit(sizes[0])
	}
	if err == nil && sources != nil {
		o.From, err = sources[0], CheckDatabaseName(sources[0])
	}
	return o, err
}

func dotDatabase(ctx context.Context, s *Shell, args []string) error {
	o, err := parseDatabaseOrder(args)
	if err != nil {
		return err
	}
	return o.run(ctx, s)
}

func (o Database) run(ctx context.Context, s *Shell) error {
	switch {
	case o.Action == "list":
		return dotDatabases(ctx, s, nil)
	case s.Client.Transaction() != driver.TxNone: // the command could wait for its write lock
		return fmt.Errorf("cannot %s a database in a transaction: end it with COMMIT or ROLLBACK first", o.Action)
	}
	err := s.administer(ctx, func(c Client) error {
		if o.Action == "drop" {
			return s.dropDatabase(ctx, c, o)
		}
		err := Control(ctx, c, "database", o.Args(o.Action, o.Name), nil)
		if o.From != "" && (errors.Is(err, driver.ErrOutcomeUnknown) || errors.Is(err, driver.ErrCancelled)) {
			return fmt.Errorf("%w; the copy is complete if `rsqld database list` shows it, and otherwise absent, "+
				"but it can still appear", err)
		}
		return err
	})
	if err == nil && o.Action == "create" && s.typed {
		fmt.Fprintf(s.Stderr, "-- created: .use %s selects it\n", o.Name)
	}
	return err
}

// dropDatabase prints what will be deleted, and asks unless o.Yes is set. The cluster refuses the drop if the name belongs to
// another database by then.
func (s *Shell) dropDatabase(ctx context.Context, c Client, o Database) error {
	switch {
	case o.Name == driver.DefaultDatabase:
		return errors.New("the database default cannot be dropped: drop its tables instead")
	case !o.Yes && s.Confirm == nil:
		return errors.New("a drop deletes the database and its users: confirm it with --yes")
	}
	users, err := boundUsers(ctx, c, o.Name) // first, because only those who may drop a database may list users
	if denied, is := errors.AsType[*driver.Error](err); is && denied.Class == driver.ClassDenied {
		renamed := *denied
		renamed.Message = "access denied: to drop a database, a user needs the role admin and must not be " +
			"bound to a database"
		return &renamed
	}
	if err != nil {
		return err
	}
	database, err := findDatabase(ctx, c, o.Name)
	if err != nil {
		return err
	}
	with := ""
	if len(users) > 0 {
		with = fmt.Sprintf(", with its %s: %s", counted(len(users), "user"), SomeNames(users))
	}
	fmt.Fprintf(s.Stderr, "database %s holds %s: all of it will be deleted%s\n", o.Name, byteSize(database.Bytes), with)
	if !o.Yes {
		if err := s.requireYes(ctx, "drop database "+o.Name); err != nil {
			return err
		}
	}
	if err := control.New(c.Control).DropDatabase(ctx, o.Name, control.DatabaseOptions{ID: database.ID}); err != nil {
		return err
	}
	if o.Name == s.database() {
		fmt.Fprintln(s.Stderr, "-- this was the database of the shell: .use NAME selects another one")
	}
	return nil
}

// requireYes asks whether to do something, and returns an error unless the user agrees.
func (s *Shell) requireYes(ctx context.Context, action string) error {
	if s.Cluster != "" {
		action += " of " + visibleText(s.Cluster, "")
	}
	agreed, err := s.Confirm(ctx, action+"? [y/N] ")
	if err == nil && !agreed {
		return errors.New("nothing was changed")
	}
	return err
}

// findDatabase returns the database with a name. It waits until the node has all acknowledged entries.
func findDatabase(ctx context.Context, c Client, name string) (control.Database, error) {
	if err := Execute(ctx, c, driver.Request{SQL: "SELECT 1", Level: driver.LevelLinearizable, ReadOnly: true}, nil); err != nil {
		return control.Database{}, err
	}
	list, err := control.New(c.Control).Databases(ctx)
	if err != nil {
		return control.Database{}, err
	}
	if i := slices.Index(namesOf(list), name); i >= 0 {
		return list[i], nil
	}
	if near := sqltext.Nearest(name, namesOf(list)); near != "" {
		return control.Database{}, fmt.Errorf("there is no database %q: did you mean %q?", name, near)
	}
	return control.Database{}, fmt.Errorf("there is no database %q: `rsqld database list` shows the names", name)
}

// boundUsers returns the names of the users that are bound to a database.
func boundUsers(ctx context.Context, c Client, database string) (names []string, err error) {
	users, err := control.New(c.Control).Users(ctx)
	for _, u := range users {
		if u.Database == database {
			names = append(names, visibleText(u.Name, ""))
		}
	}
	return names, err
}
