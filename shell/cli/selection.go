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
	if line.dsn().Database != "" {
		delete(variables, "database")
	}
	compared := maps.Clone(variables)
	delete(compared, "data")
	return variables, cmp.Or(
		line.check(func(name string) string { return "--" + name }),
		compared.check(func(name string) string { return "RSQLD_" + strings.ToUpper(name) }))
}

// check returns an error if two choices disagree. shown returns how the user has written one.
func (c choices) check(shown func(name string) string) error {
	dsn := c.dsn()
	var users []string
	for _, name := range []string{"login", "data", "token", "cred"} {
		if c[name] != "" {
			users = append(users, shown(name))
		}
	}
	if dsn.Token != "" && dsn.Token != c["token"] || dsn.Credential != "" && dsn.Credential != c["cred"] {
		users = append(users, "the one in the DSN")
	}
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

// setOnce sets a flag of the command line. A selector of a client may be repeated only with the same value.
func setOnce(flags *pflag.FlagSet, flag *pflag.Flag, value string) error {
	if isClient(flags) && slices.Contains(selectors, flag.Name) && flag.Changed && flag.Value.String() != value {
		return fmt.Errorf("the command line has two values for --%s: give one of them", flag.Name)
	}
	return flags.Set(flag.Name, value)
}

// isClient reports whether a command connects to a cluster.
func isClient(flags *pflag.FlagSet) bool { return flags.Lookup("addr") != nil }

// hasNode reports whether this user can see a node in a directory.
func hasNode(dir string) bool { return dir != "" && isFile(filepath.Join(dir, "node.json")) }
