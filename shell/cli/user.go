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

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/shell/internal/lifetime"
	"github.com/rsqld/rsqld/shell/repl"
	"github.com/rsqld/rsqld/transport/identity"
)

// userActions are the values of the argument ACTION.
var userActions = []string{"list", "add", "set", "token", "revoke", "remove"}

// userOptions contains the flags of the subcommand user.
type userOptions struct {
	role, ttl, label, output, data, database string
	disable, enable                          bool
}

func userCommand() command {
	return command{
		name: "user", args: "ACTION [NAME]", most: 2, actions: userActions,
		summary: "list, add, change or remove users; print or revoke the tokens with which programs connect",
		define: func(flags *pflag.FlagSet) action {
			var t target
			var o userOptions
			t.flags(flags)
			flags.StringVar(&o.role, "role", "", "permissions of the user, `ROLE`: read, write or admin (default of add: write)")
			flags.Var((*nonEmpty)(&o.database), "database", "with add: bind the user to the database `NAME`, which its token then selects (default: the user may use all)")
			withoutVariables(flags, "database")
			flags.StringVar(&o.ttl, "ttl", "", "lifetime of the token, or with set of the user, `DURATION` such as 90d, or never (the default)")
			flags.StringVar(&o.label, "label", "", "description of the token in lists, `TEXT`")
			flags.StringVarP(&o.output, "output", "o", "", "write a certificate to `FILE` instead of printing a token")
			flags.BoolVar(&o.disable, "disable", false, "with set: reject the user until --enable")
			flags.BoolVar(&o.enable, "enable", false, "with set: accept the user again")
			flags.StringVar(&o.data, "data", "", "use the keys in `DIR`, the data directory of a voter on this machine, instead of a credential")
			return func(ctx context.Context, e *Environment, args []string) error {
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
	inAddress, _ := driver.ParseDSN(t.address) // connect reports the error
	switch selected := cmp.Or(e.env("RSQLD_DATABASE"), inAddress.Database); {
	case args[0] != "add" && o.database != "":
		return usageError("--database applies to add: a user stays bound to its database, and `rsqld user list` shows it")
	case args[0] == "add" && o.database == "" && selected != "":
		return usageError("RSQLD_DATABASE or the address selects %q, which binds no user: give --database, or select none for a user of all databases", selected)
	}
	options, err := o.arguments()
	if err != nil {
		return err
	}
	if o.data != "" {
		credential, address, err := db.KeyHolder(o.data)
		if err != nil {
			return err
		}
		if t.credential, t.token, t.login, t.held, t.data = "", "", "", credential, o.data; t.address == "" || t.address == defaultAddress {
			t.address = address
		}
	}
	if o.output != "" {
		return e.userCertificate(ctx, t, o.output, append(args, options...))
	}
	return e.runDot(ctx, t, slices.Concat([]string{".user"}, args, options)...)
}

// arguments returns the options in the form that the cluster accepts.
func (o userOptions) arguments() (list []string, err error) {
	if o.role != "" {
		if _, err := identity.ParseRole(o.role); err != nil {
			return nil, usageError("--role: %v", err)
		}
		list = append(list, "role="+o.role)
	}
	if o.database != "" {
		if err := repl.CheckDatabaseName(o.database); err != nil {
			return nil, usageError("--database: %v", err)
		}
		list = append(list, "database="+o.database)
	}
	if o.ttl != "" {
		ttl, err := parseTTL("ttl", o.ttl)
		if err != nil {
			return nil, err
		}
		list = append(list, "ttl="+ttl)
	}
	if o.label != "" {
		list = append(list, "label="+o.label)
	}
	switch {
	case o.disable && o.enable:
		return nil, usageError("--disable and --enable exclude each other")
	case o.disable:
		list = append(list, "disabled=true")
	case o.enable:
		list = append(list, "disabled=false")
	}
	return list, nil
}

// parseTTL parses the lifetime in a flag.
func parseTTL(flag, text string) (string, error) {
	ttl, err := lifetime.Parse(text)
	if err != nil {
		return "", usageError("--%s %v", flag, err)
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
func (e *Environment) userCertificate(ctx context.Context, t target, path string, args []string) (err error) {
	if args[0] != "add" && args[0] != "token" {
		return usageError("--output requires the action add or token")
	}
	if err := checkReplaceable(path); err != nil {
		return err
	}
	cluster, client, err := e.dial(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close(), cluster.Close()) }()
	results, err := client.Control(ctx, "user", append(args, "credential=certificate")...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, results.Close()) }()
	for results.NextResult() {
		for results.Next() {
			text, _ := results.Row()[0].(string)
			if err := identity.WriteSecret(path, []byte(text)); err != nil {
				return err
			}
			fmt.Fprintf(e.Stderr, "wrote %s; use it with --cred %s\n", path, path)
		}
	}
	return results.Err()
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
