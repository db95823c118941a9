package control

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// DatabaseKey identifies a database. A name can be used again after a drop, but an id cannot.
type DatabaseKey struct {
	Name string `column:"name"`
	ID   uint64 `column:"id"`
}

// Database describes a database.
type Database struct {
	DatabaseKey
	Bytes int64 `column:"bytes"`
	// MaxBytes is 0 if its size is not limited.
	MaxBytes int64 `column:"max_bytes,null,optional"`
	// Users is the number of users who are bound to it.
	Users int `column:"users,optional"`
	// Reads, Writes and Seconds are its load since the start of the nodes that answer. They are nil for a bound user.
	Reads   *int64   `column:"reads,optional"`
	Writes  *int64   `column:"writes,optional"`
	Seconds *float64 `column:"seconds,optional"`
}

// Databases lists the databases that the user may use. Without a quorum, the list is as old as the node's data.
func (c Client) Databases(ctx context.Context) ([]Database, error) {
	return Query[Database](ctx, c, "databases")
}

// CreateDatabase creates a database and returns its id. If the name is in use, the error matches driver.ErrUnique.
func (c Client) CreateDatabase(ctx context.Context, name string, o DatabaseOptions) (id uint64, err error) {
	created, err := queryOne[DatabaseKey](ctx, c, "database", o.Args("create", name)...)
	return created.ID, err
}

// DropDatabase deletes a database and the users who are bound to it.
func (c Client) DropDatabase(ctx context.Context, name string, o DatabaseOptions) error {
	_, err := c.Visit(ctx, "database", o.Args("drop", name), nil)
	return err
}

// LimitDatabase sets the maximum size of a database. 0 selects the setting databases.max_bytes.
func (c Client) LimitDatabase(ctx context.Context, name string, maxBytes int64) error {
	_, err := c.Visit(ctx, "database", DatabaseOptions{MaxBytes: maxBytes}.Args("limit", name), nil)
	return err
}

// DatabaseOptions contains the options of the verb database. An action refuses those that do not apply to it.
type DatabaseOptions struct {
	// MaxBytes is the maximum size of a new database. 0 selects the setting databases.max_bytes.
	MaxBytes int64
	// From is the name of a database of which the new one is a copy.
	From string
	// ID is a condition of a drop, which then fails if the name belongs to another database.
	ID uint64
}

// Args returns the arguments of the verb for an action: create, drop or limit.
func (o DatabaseOptions) Args(action, name string) []string {
	args := []string{action, name}
	if action == "limit" {
		args = append(args, fmt.Sprint(o.MaxBytes))
	} else if o.MaxBytes != 0 {
		args = append(args, fmt.Sprint("max_bytes=", o.MaxBytes))
	}
	if o.ID != 0 {
		args = append(args, fmt.Sprint("id=", o.ID))
	}
	if o.From != "" {
		args = append(args, "from="+o.From)
	}
	return args
}

// databaseForms contains the form of each action, for errors.
var databaseForms = map[string]string{
	"create": "create NAME [max_bytes=BYTES] [from=NAME]",
	"drop":   "drop NAME [id=ID]",
	"limit":  "limit NAME BYTES",
}

// ParseDatabaseOptions is the inverse of [DatabaseOptions.Args]. args are those after the action. It does not check
// names.
func ParseDatabaseOptions(action string, args []string) (name string, o DatabaseOptions, err error) {
	form, known := databaseForms[action]
	switch {
	case !known:
		return "", o, fmt.Errorf("%.64q is not an action of database: use create, drop or limit, "+
			"or the command databases for a list", action)
	case len(args) == 0, len(args) == 1 && action == "limit":
		return "", o, fmt.Errorf("an argument is missing: use database %s", form)
	}
	seen := make(map[string]bool)
	for _, arg := range args[1:] {
		key, value, _ := strings.Cut(arg, "=")
		if action == "limit" {
			key, value = "max_bytes", arg
		}
		number, err := strconv.ParseUint(value, 10, 63)
		switch {
		case seen[key]:
			return "", o, fmt.Errorf("%.64q is not valid here: use database %s", arg, form)
		case key == "from" && action == "create" && value != "":
			o.From = value
		case key == "max_bytes" && action != "drop" && err == nil:
			o.MaxBytes = int64(number)
		case key == "id" && action == "drop" && err == nil && number > 0:
			o.ID = number
		default:
			return "", o, fmt.Errorf("%.64q is not valid here: use database %s, with a whole number", arg, form)
		}
		seen[key] = true
	}
	return args[0], o, nil
}
