package cli

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/driver"
)

// selectors are the flags that choose the cluster, the user and the database of a client command.
var selectors = []string{"addr", "token", "cred", "login", "data", "database"}

// choices contains the selectors of one source, the command line or the environment, with their values.
type choices map[string]string

// selectTarget decides which cluster, user and database a client command uses, and returns the variables that take part.
// For each of the three, the command line wins over the environment, and two choices of one source must agree. What
// neither chooses comes from a login or the files of a node, see Environment.resolve.
func selectTarget(flags *pflag.FlagSet, lookup func(string) (string, bool)) (variables choices, err error) {
	line, variables := choices{}, choices{}
	flags.VisitAll(func(flag *pflag.Flag) {
		name, hasVariable := variableOf(flag)
		switch value, isSet := lookup(name); {
		case !slices.Contains(selectors, flag.Name):
		case flag.Changed:
			line[flag.Name] = flag.Value.String()
		case hasVariable && isSet:
			variables[flag.Name] = value
		}
	})
	if isJoinToken(variables["token"]) {
		delete(variables, "token")
	}
	// RSQLD_DATA belongs to a node. It is the destination of an archive only while that node does not exist.
	restores := flags.Name() == "archive"
	elsewhere := line.has("addr") || line.hasUser() || flags.Changed("output") || flags.Changed("into")
	if !restores || elsewhere || hasNode(variables["data"]) {
		delete(variables, "data")
	}
	if variables["data"] != "" && variables.has("addr", "login") {
		return nil, usageError("RSQLD_DATA selects a new directory, but RSQLD_ADDR or RSQLD_LOGIN a running cluster: " +
			"give --data DIR, --addr or --login")
	}
	if restores {
		delete(line, "data") // it is no credential here
	}
	if line.has("login", "data") { // they have an address of their own
		delete(variables, "addr")
	}
	if line.hasUser() {
		variables.remove("token", "cred", "login")
	}
	if variables["token"] != "" {
		delete(variables, "cred") // the images before 0.4.0 set it in every container
	}
	if replaced, isSet := lookup("RSQLD_ADDR"); isSet && line.has("addr") && !line.hasUser() {
		variables["addr"] = replaced
		if err := variables.splitDSN(); err != nil {
			return nil, err
		}
	}
	if line.has("token", "cred") && len(line.users(asFlag)) == 0 {
		return nil, errEmptyCredential
	}
	if line.dsn().Database != "" {
		delete(variables, "database")
	}
	compared := maps.Clone(variables)
	delete(compared, "data")
	return variables, cmp.Or(line.check(asFlag), compared.check(asVariable))
}

func asFlag(name string) string     { return "--" + name }
func asVariable(name string) string { return "RSQLD_" + strings.ToUpper(name) }

// splitDSN replaces the DSN among the variables by its user and its database, which hold for another address too.
func (c choices) splitDSN() error {
	if err := c.check(asVariable); err != nil {
		return err
	}
	dsn := c.dsn()
	delete(c, "addr")
	for name, value := range (choices{"token": dsn.Token, "cred": dsn.Credential, "database": dsn.Database}) {
		if value != "" {
			c[name] = value
		}
	}
	return nil
}

// users returns the choices that contain different credentials.
func (c choices) users(shown func(name string) string) (users []string) {
	dsn := c.dsn()
	for _, name := range []string{"login", "data", "token", "cred"} {
		if c[name] != "" {
			users = append(users, shown(name))
		}
	}
	if dsn.Token != "" && dsn.Token != c["token"] || dsn.Credential != "" && dsn.Credential != c["cred"] {
		users = append(users, "the one in the DSN")
	}
	return users
}

// check returns an error if two choices disagree. shown returns how the user has written one.
func (c choices) check(shown func(name string) string) error {
	dsn, users := c.dsn(), c.users(shown)
	switch {
	case len(users) > 1:
		return usageError("%s excludes another credential, such as %s: give one of them", users[0], users[1])
	case c["database"] != "" && dsn.Database != "" && c["database"] != dsn.Database:
		return usageError("%s selects %s, but the address selects %q: give one of them",
			shown("database"), c["database"], dsn.Database)
	}
	return nil
}

// has reports whether one of the selectors is given, even with an empty value.
func (c choices) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, given := c[name]
		return given
	})
}

func (c choices) hasUser() bool {
	return c.has("token", "cred", "login", "data") || target{address: c["addr"]}.hasCredentialInAddress()
}

func (c choices) remove(names ...string) {
	maps.DeleteFunc(c, func(name, _ string) bool { return slices.Contains(names, name) })
}

func (c choices) dsn() driver.Config {
	config, _ := driver.ParseDSN(c["addr"]) // connect reports the error
	return config
}

// mayBeEmpty contains the flags of clients whose commands decide what an empty value means.
var mayBeEmpty = []string{"token", "cred", "label", "command"}

// setOnce sets a flag of the command line. A client's flag with a text may be repeated only with the same value. It
// must not be empty, because a script with an unset variable would get the default: a token that never expires, or a
// restore into the running cluster.
func setOnce(flags *pflag.FlagSet, flag *pflag.Flag, value string) error {
	_, isList := flag.Value.(commaList)
	differs := flag.Changed && flag.Value.String() != value && (!isList || slices.Contains(selectors, flag.Name))
	err := flags.Set(flag.Name, value)
	switch {
	case err != nil || !isClient(flags) || flag.Value.Type() != "string":
		return err
	case differs && !slices.Contains(immediate, flag.Name):
		return fmt.Errorf("the command line has two values for --%s: give one of them", flag.Name)
	case value == "" && !slices.Contains(mayBeEmpty, flag.Name):
		return fmt.Errorf("--%s must not be empty: give it a value, or omit it", flag.Name)
	}
	return nil
}

// isClient reports whether a command connects to a cluster.
func isClient(flags *pflag.FlagSet) bool { return flags.Lookup("addr") != nil }

// hasNode reports whether this user can see a node in a directory.
func hasNode(dir string) bool { return dir != "" && isFile(filepath.Join(dir, "node.json")) }
