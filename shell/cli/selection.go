package cli

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/driver"
)

// selectors are the flags that choose the cluster, the user and the database of a client command.
var selectors = []string{"addr", "token", "cred", "login", "data", "database"}

// choices contains the selectors of one source, the command line or the environment, with their values.
type choices map[string]string

// selection is what selectTarget finds besides the values of flags.
type selection struct {
	// notes tell which of several choices applies. Each is a line.
	notes string
	// badUser is returned when the command needs a credential, which some actions do not.
	badUser   error
	inherited inheritance
	// isUserNamed reports that the command line has a credential.
	isUserNamed bool
}

// selectTarget decides which cluster, user and database a client command uses, and returns the variables that take
// part. For each of the three, the command line wins over the environment. What neither chooses comes from a login or
// the files of a node, see Environment.resolve.
func (s *selection) selectTarget(flags *pflag.FlagSet, lookup func(string) (string, bool)) (choices, error) {
	line, variables := choices{}, choices{}
	flags.VisitAll(func(flag *pflag.Flag) {
		name, hvariableName := variableOf(flag)
		switch value, isSet := lookup(name); {
		case !slices.Contains(selectors, flag.Name):
		case flag.Name == "database" && !hvariableName: // it selects nothing in this action
		case flag.Changed:
			line[flag.Name] = flag.Value.String()
		case hvariableName && isSet:
			variables[flag.Name] = value
		}
	})
	if isJoinToken(variables["token"]) {
		delete(variables, "token")
	}
	// RSQLD_DATA belongs to a node. It is the destination of an archive only while that node does not exist.
	restores, newData := flags.Name() == "archive" && flags.Arg(0) != "snapshot", variables["data"]
	if !restores || line.has("addr") || line.hasUser() || hasValue(flags, "output", "into") || hasNode(newData) {
		newData = ""
	}
	delete(variables, "data")
	if restores || line["data"] == "" || flags.Name() == "archive" && !hasNode(line["data"]) {
		delete(line, "data") // it is no credential
	}
	s.isUserNamed = line.hasUser()
	if line.has("login", "data") { // they have an address of their own
		delete(variables, "addr")
	}
	if line.hasUser() {
		variables.remove("token", "cred", "login")
	}
	if variables["token"] != "" {
		delete(variables, "cred")
		if variables["login"] == "" { // a demo empties it
			delete(variables, "login")
		}
	}
	if replaced, isSet := lookup("RSQLD_ADDR"); isSet && line.has("addr") && !line.hasUser() {
		s.inherited = inherit(replaced, line, variables)
	}
	if line.has("token", "cred") && len(line.users(asFlag)) == 0 {
		s.badUser = errEmptyCredential
	}
	if line.dsn().Database != "" {
		delete(variables, "database")
	}
	s.compareUsers(line, asFlag)
	s.compareUsers(variables, variableName)
	if newData != "" {
		variables["data"] = newData
		if variables.has("addr", "login") {
			s.notes += "note: RSQLD_DATA selects a new directory; --addr or --login restores a running cluster\n"
		}
	}
	return variables, cmp.Or(line.checkDatabase(asFlag), variables.checkDatabase(variableName))
}

// compareUsers notes which of several credentials of one source applies. A login has its own cluster, so it must be the
// only one. shown returns how the user has written a choice.
func (s *selection) compareUsers(c choices, shown func(name string) string) {
	switch users := c.users(shown); {
	case len(users) < 2:
	case users[0] == shown("login"):
		s.badUser = usageError("%s excludes another credential, such as %s: give one of them", users[0], users[1])
	default:
		s.notes += fmt.Sprintf("note: the credential of %s applies, not %s\n", users[0], users[1])
	}
}

func asFlag(name string) string { return "--" + name }

// users returns the choices that contain different credentials, in the order of their precedence.
func (c choices) users(shown func(name string) string) (users []string) {
	dsn := c.dsn()
	for _, name := range []string{"data", "login", "token", "cred"} {
		if c[name] != "" {
			users = append(users, shown(name))
		}
	}
	if dsn.Token != "" && dsn.Token != c["token"] || dsn.Credential != "" && dsn.Credential != c["cred"] {
		users = append(users, "the one in the DSN")
	}
	return users
}

// checkDatabase returns an error if two choices name different databases.
func (c choices) checkDatabase(shown func(name string) string) error {
	if dsn := c.dsn(); c["database"] != "" && dsn.Database != "" && c["database"] != dsn.Database {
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

// isClient reports whether a command connects to a cluster as a user.
func isClient(flags *pflag.FlagSet) bool { return flags.Lookup("cred") != nil }

// selectionOf returns that of the target whose flags a client command has.
func selectionOf(flags *pflag.FlagSet) *selection {
	return &flags.Lookup("cred").Value.(credentialValue).target.selection
}

// hasNode reports whether this user can see a node in a directory.
func hasNode(dir string) bool {
	return dir != "" && isFile(filepath.Join(datadir.Locate(dir), "node.json"))
}
