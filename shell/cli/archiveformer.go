package cli

import (
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/transport/identity"
)

// formerCluster is what the archived cluster had besides its tables.
type formerCluster struct {
	settings map[string]string // those that are not the defaults
	// ofDatabases contains the settings of single databases.
	ofDatabases map[string]string
	users       []engine.User
	members     []engine.Member
}

// settingsOf returns the settings that some databases had of their own, each as NAME=VALUE.
func (c formerCluster) settingsOf(databases ...engine.Database) (pairs []string) {
	for _, d := range databases {
		for _, name := range engine.SettingsOf(d.Name) {
			if c.ofDatabases[name] != "" {
				pairs = append(pairs, name+"="+c.ofDatabases[name])
			}
		}
	}
	return pairs
}

// printSettings prints the settings of the cluster and of some databases.
func (c formerCluster) printSettings(w io.Writer, what string, databases ...engine.Database) {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(c.settings)) {
		pairs = append(pairs, name+"="+c.settings[name])
	}
	pairs = append(pairs, c.settingsOf(databases...)...)
	if pairs != nil {
		fmt.Fprintf(w, "%s: %s\n", what, strings.Join(pairs, " "))
	}
}

// printSteps prints what the operator must do until a new cluster with some databases replaces the former one.
func (c formerCluster) printSteps(w io.Writer, dir string, databases []engine.Database) {
	c.printSettings(w, "restored the settings", databases...)
	fmt.Fprintf(w, "start the new cluster: rsqld --data %s --listen HOST:PORT --archive NEW-ADDRESS\n", dir)
	fmt.Fprintln(w, "members, users, tokens and certificates are not restored, and must be added again:")
	fmt.Fprintf(w, "  clients need the new certificate authority; the administrator's credential is %s\n", filepath.Join(dir, "admin.pem"))
	if len(c.members) > 1 {
		fmt.Fprintf(w, "  the cluster had %d members: join the others with empty directories and a new join token\n", len(c.members))
	}
	c.printUsers(w, append(namesOf(databases), ""))
	if c.settings[engine.SettingKeepChanges] != "" {
		fmt.Fprintln(w, "  the change feed begins again: its clients need a new copy of their tables")
	}
}

// printReturn prints how the file of a named database returns into a running cluster.
func (c formerCluster) printReturn(w io.Writer, d engine.Database, file string) {
	fmt.Fprintf(w, "to put it into a running cluster that has no database %s, without changing the others:\n", d.Name)
	fmt.Fprintf(w, "  rsqld database create %s\n", d.Name)
	fmt.Fprintf(w, "  %s\n", commandLine("rsqld", "restore", "--database", d.Name, file))
	if d.MaxBytes != 0 {
		fmt.Fprintf(w, "  rsqld database limit %s %d\n", d.Name, d.MaxBytes)
	}
	for _, pair := range c.settingsOf(d) {
		fmt.Fprintf(w, "  rsqld set %s\n", pair)
	}
	c.printUsers(w, []string{d.Name})
}

// printUsers prints the commands that add the users who were bound to some databases. The empty name selects the unbound ones.
func (c formerCluster) printUsers(w io.Writer, databases []string) {
	for _, u := range c.users {
		add := fmt.Sprintf("rsqld user add %s --role %v", u.Name, identity.Role(u.Role))
		if u.Database != "" {
			add += " --database " + u.Database
		}
		switch {
		case !slices.Contains(databases, u.Database):
		case u.Name == engine.FirstAdmin && u.Database == "": // every new cluster has this user
		case u.Disabled:
			fmt.Fprintf(w, "  the user %s was disabled\n", u.Name)
		case u.Expires != 0:
			fmt.Fprintf(w, "  %s   # was valid until %s\n", add, time.Unix(0, u.Expires).UTC().Format(time.RFC3339))
		default:
			fmt.Fprintf(w, "  %s\n", add)
		}
	}
}
