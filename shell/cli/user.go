package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/shell/repl"
	"github.com/rsqld/rsqld/transport/identity"
)

// userActions are the values of the argument ACTION.
var userActions = []string{"list", "add", "set", "token", "tokens", "revoke", "remove"}

// userOptions contains the flags of the subcommand user.
type userOptions struct {
	output, data    string
	disable, enable bool
	// options contains the other flags as control.ParseUserOptions takes them.
	options []string
}

func userCommand() command {
	return command{
		name: "user", args: "ACTION [NAME]", most: 2, actions: userActions,
		summary: "list, add, change or remove users; print or revoke the tokens with which clients connect",
		define: func(flags *pflag.FlagSet) action {
			var t target
			var o userOptions
			t.flags(flags)
			flags.String("role", "", "permissions of the user, `ROLE`: read, write or admin (default of add: write)")
			flags.Var(new(nonEmpty), "database", "with add: bind the user to the database `NAME`, which its token then selects "+
				"(default: the user may use all); with token, revoke or remove: fail unless the user is bound to it")
			flags.String("ttl", "", "lifetime of the token, or with set of the user, `DURATION` such as 90d, or never (the default)")
			flags.String("label", "", "description of the token in lists, `TEXT`; with revoke: revoke only this token")
			flags.Var(single{new(nonEmpty)}, "id", "with revoke: revoke only the token with this `ID`, which the action tokens shows")
			flags.StringVarP(&o.output, "output", "o", "", "write a certificate to `FILE` instead of printing a token")
			flags.BoolVar(&o.disable, "disable", false, "with set: reject the user until --enable")
			flags.BoolVar(&o.enable, "enable", false, "with set: accept the user again")
			flags.StringVar(&o.data, "data", "", "use the keys in `DIR`, the data directory of a voter on this machine, instead of a credential")
			withoutVariables(flags, "database", "id")
			onlyWith(flags, "add,set,token", "role", "ttl")
			onlyWith(flags, "add,token", "output", "label")
			annotate(flags, "label", flagActions, "add", "token", "revoke") // no variable selects the token
			onlyWith(flags, "set", "disable", "enable")
			return func(ctx context.Context, e *Environment, args []string) error {
				for _, name := range []string{"role", "database", "ttl", "label", "id"} {
					// An empty label must not turn the revocation of one token into that of all.
					if f := flags.Lookup(name); f.Value.String() != "" || name == "label" && f.Changed {
						o.options = append(o.options, name+"="+f.Value.String())
					}
				}
				return e.user(ctx, t.ofCluster(), o, args)
			}
		},
	}
}

func (e *Environment) user(ctx context.Context, t target, o userOptions, args []string) error {
	if err := checkAction(args, "rsqld user ACTION [NAME]", userActions); err != nil {
		return err
	}
	if args[0] != "list" && len(args) < 2 {
		return usageError("no user given; usage: rsqld user %s NAME", args[0])
	}
	action := args[0]
	name, options, err := o.parse(action, args[1:])
	if err != nil {
		return asUsage(err)
	}
	inAddress, _ := driver.ParseDSN(t.address) // connect reports the error
	selected := cmp.Or(e.env("RSQLD_DATABASE"), inAddress.Database)
	if action == "add" && options.Database == "" && selected != "" {
		return usageError("RSQLD_DATABASE or the address selects %q, which binds no user: give --database, or select none for a user of all databases", selected)
	}
	if o.data != "" {
		credential, address, err := db.KeyHolder(o.data)
		if err != nil {
			return err
		}
		t.held, t.data = credential, o.data
		if t.address == "" || t.address == defaultAddress {
			t.address = address
		}
	}
	switch {
	case options.Certificate:
		return e.userCertificate(ctx, t, o.output, action, name, options)
	case action == "list":
		return e.runDot(ctx, t, ".user", action)
	}
	return e.runDot(ctx, t, append([]string{".user"}, options.Args(action, name)...)...)
}

// parse returns the name and the options for an action.
func (o userOptions) parse(action string, args []string) (name string, options control.UserOptions, err error) {
	args = slices.Concat(args, o.options)
	switch {
	case o.disable && o.enable:
		return "", options, errors.New("--disable and --enable exclude each other")
	case o.output != "":
		args = append(args, "credential=certificate")
	}
	if o.disable || o.enable {
		args = append(args, fmt.Sprint("disabled=", o.disable))
	}
	name, options, err = control.ParseUserOptions(action, args)
	if err == nil && options.Database != "" && options.Database != control.AllDatabases {
		err = repl.CheckDatabaseName(options.Database)
	}
	return name, options, err
}

// parseTTL parses the lifetime in a flag.
func parseTTL(flag, text string) (time.Duration, error) {
	ttl, err := control.ParseLifetime(text)
	if err != nil {
		return 0, usageError("--%s %v", flag, err)
	}
	return ttl, nil
}

// checkReplaceable returns an error if a file exists, and is neither empty nor a credential.
func checkReplaceable(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
	case !info.Mode().IsRegular():
		err = errors.New("it is not a regular file")
	case info.Size() > 0:
		_, err = identity.LoadCredential(path)
	}
	if err != nil {
		return usageError("--output replaces only a credential: choose another path than %s, or remove it (%w)", path, err)
	}
	return nil
}

// userCertificate writes a credential file that only its owner can read.
func (e *Environment) userCertificate(
	ctx context.Context, t target, path, action, name string, o control.UserOptions,
) error {
	if err := checkReplaceable(path); err != nil {
		return err
	}
	return e.administer(ctx, t, func(c control.Client) error {
		issue := c.NewCredential
		if action == "add" {
			issue = c.AddUser
		}
		text, err := issue(ctx, name, o)
		if err != nil {
			return err
		}
		if err := identity.WriteSecret(path, []byte(text)); err != nil {
			return err
		}
		fmt.Fprintf(e.Stderr, "wrote %s; use it with --cred %s\n", path, path)
		return nil
	})
}

// readToken returns a token that is given directly or as @FILE. Lists of processes show a token that is given directly.
func readToken(text string) (string, error) {
	name, isFile := strings.CutPrefix(text, "@")
	if !isFile {
		return text, nil
	}
	content, err := userfile.ReadFile(name)
	if err != nil {
		return "", usageError("reading the token: %w", err)
	}
	if text = strings.TrimSpace(string(content)); text == "" {
		return "", usageError("reading the token: %s is empty", name)
	}
	return text, nil
}
