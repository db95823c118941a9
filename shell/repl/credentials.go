package repl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/lifetime"
)

// dotToken prints only the text of a new token. All other answers are tables.
func dotToken(ctx context.Context, s *Shell, args []string) error {
	if len(args) > 0 && (args[0] == "list" || args[0] == "revoke") {
		return dotControl("token", "maker", "age")(ctx, s, args)
	}
	options, err := credentialOptions(args)
	if err != nil {
		return err
	}
	return s.copyable(ctx, "token", options)
}

// userActions are the first arguments of .user.
var userActions = []string{"add", "list", "remove", "revoke", "set", "token"}

// dotUser prints only the text of a new token. All other answers are tables.
func dotUser(ctx context.Context, s *Shell, args []string) error {
	action, words := args[0], args[:min(2, len(args))]
	if err := oneOf("action", action, userActions); err != nil {
		return err
	}
	options, err := credentialOptions(args[len(words):])
	if err != nil {
		return err
	}
	args = slices.Concat(words, options)
	binds := slices.ContainsFunc(args, func(option string) bool { return strings.HasPrefix(option, "database=") })
	switch {
	case action == "list" && binds:
		return errors.New("the option database applies to add: .user list shows the database of each user")
	case action == "add" && !binds && s.Selected && s.database() != driver.DefaultDatabase:
		return fmt.Errorf("the shell uses the database %s, which binds no user: add database=%[1]s, "+
			"or run .use default first for a user of all databases", s.database())
	case action == "add" || action == "token":
		return s.copyable(ctx, "user", args)
	}
	return s.control(ctx, "user", args...)
}

// credentialOptions returns options in the form that the cluster accepts. They may also be written as the flags of the commands.
func credentialOptions(args []string) (options []string, err error) {
	seen := make(map[string]string)
	for ; len(args) > 0; args = args[1:] {
		option, isFlag := strings.CutPrefix(args[0], "--")
		switch {
		case isFlag && (option == "disable" || option == "enable"):
			option = fmt.Sprint("disabled=", option == "disable")
		case isFlag && len(args) > 1 && slices.Contains([]string{"role", "database", "ttl", "label"}, option):
			option, args = option+"="+args[1], args[1:]
		}
		name, value, _ := strings.Cut(option, "=")
		switch name {
		case "ttl":
			value, err = lifetime.Parse(value)
			option = "ttl=" + value
		case "database":
			err = CheckDatabaseName(value)
		}
		if err != nil {
			return nil, fmt.Errorf("the option %s: %w", name, err)
		}
		if earlier, repeated := seen[name]; repeated && earlier != value {
			return nil, fmt.Errorf("the option %s has two values: give one", name)
		}
		seen[name], options = value, append(options, option)
	}
	return options, nil
}
