package repl

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/wholefile"
)

// dotToken prints only the text of a new token. All other answers are tables.
func dotToken(ctx context.Context, s *Shell, args []string) error {
	if len(args) > 0 && (args[0] == "list" || args[0] == "revoke") {
		return dotControl("token", "maker", "age")(ctx, s, args)
	}
	return Token(credentialOptions(args)).run(ctx, s)
}

// Token is the Operation of .token that creates one. It has the options of the cluster's verb.
type Token []string

func (options Token) run(ctx context.Context, s *Shell) error {
	s.warnOfOverrides(options)
	return s.printSecret(func() (token string, err error) {
		_, err = control.New(s.Client.Control).Visit(ctx, "token", options, func(row []any) error {
			token = plainText(row[0], "")
			return nil
		})
		return token, err
	})
}

// userActions are the first arguments of .user.
var userActions = []string{"add", "list", "remove", "revoke", "set", "token", "tokens"}

func dotUser(ctx context.Context, s *Shell, args []string) error {
	action := args[0]
	if err := oneOf("action", action, userActions); err != nil {
		return err
	}
	first := min(2, len(args)) // option
	options := credentialOptions(args[first:])
	name, o, err := control.ParseUserOptions(action, slices.Concat(args[1:first], options))
	if err != nil {
		return err
	}
	if o.Database != "" && o.Database != control.AllDatabases {
		if err := CheckDatabaseName(o.Database); err != nil {
			return fmt.Errorf("the option database: %w", err)
		}
	}
	s.warnOfOverrides(options)
	return User{Action: action, Name: name, UserOptions: o}.run(ctx, s)
}

// User is the Operation of .user. Its options are a result of [control.ParseUserOptions].
type User struct {
	Action, Name string
	control.UserOptions
}

// run prints only the text of a new credential. All other answers are tables.
func (u User) run(ctx context.Context, s *Shell) error {
	c := control.New(s.Client.Control)
	switch u.Action {
	case "list":
		return s.control(ctx, "user", u.Action)
	case "add":
		if u.Database == "" && s.Selected && s.database() != driver.DefaultDatabase {
			return fmt.Errorf("the shell uses the database %s, which binds no user: add database=%[1]s, "+
				"or database=* for a user of all databases", s.database())
		}
		return s.printSecret(func() (string, error) { return c.AddUser(ctx, u.Name, u.UserOptions) })
	case "token":
		return s.printSecret(func() (string, error) { return c.NewCredential(ctx, u.Name, u.UserOptions) })
	case "set":
		if err := c.CheckNewRole(ctx, u.Name, u.Role); err != nil {
			return err
		}
	case "revoke", "remove":
		return s.copyable(ctx, "user", u.Args(u.Action, u.Name))
	}
	return s.control(ctx, "user", u.Args(u.Action, u.Name)...)
}

// printSecret creates a secret, and prints only its text in every output mode. It first makes the file of the output
// private, so that a refusal leaves no secret behind.
func (s *Shell) printSecret(create func() (string, error)) error {
	output := s.Stdout
	if k := s.sink(); k.file != nil {
		output = k.file
	} else if k.reader != nil {
		output = nil // the command decides where the text goes
	}
	if err := wholefile.MakePrivate(output); err != nil {
		return err
	}
	secret, err := create()
	if err == nil {
		fmt.Fprintln(s.Out(), secret)
	}
	return err
}

// credentialOptions returns options in the form key=value. They may also be written as the flags of the commands.
func credentialOptions(args []string) (options []string) {
	for ; len(args) > 0; args = args[1:] {
		option, isFlag := strings.CutPrefix(args[0], "--")
		switch {
		case isFlag && (option == "disable" || option == "enable"):
			option = fmt.Sprint("disabled=", option == "disable")
		case isFlag && len(args) > 1 && slices.Contains([]string{"role", "database", "ttl", "label", "id"}, option):
			option, args = option+"="+args[1], args[1:]
		}
		options = append(options, option)
	}
	return options
}
