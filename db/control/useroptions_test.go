package control

import (
	"reflect"
	"strings"
	"testing"
)

func TestUserOptionsAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"add ann disabled=true":                  "does not apply",
		"add ann database=":                      "not the name of a database",
		"revoke ann label=a label=b":             "two values",
		"add ann ttl=36501d":                     "100 years",
		"token ann disabled=true":                "does not apply",
		"set ann database=shop":                  "cannot be changed",
		"revoke ann label=":                      "selects no token",
		"revoke ann id":                          "selects no token",
		"tokens ann database=shop":               "does not apply",
		"remove ann label=old":                   "does not apply",
		"remove ann disabled=true":               "does not apply",
		"remove ann id=12ab":                     "does not apply",
		"list database=shop":                     "takes no name and no option",
		"add ann credential=certificate label=x": "has no label",
		"set ann label=x role=read":              "does not apply",
		"revoke ann ttl=1h":                      "does not apply",
		"remove ann credential=certificate":      "does not apply",
		"token ann role=monitor":                 "only a user",
		"tokens":                                 "requires the name",
	} {
		args := strings.Fields(line)
		if _, _, err := ParseUserOptions(args[0], args[1:]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestLastUserOptionApplies(t *testing.T) {
	if _, o, err := ParseUserOptions("add", []string{"ann", "role=admin", "role=read"}); err != nil || o.Role != "read" {
		t.Errorf("got %+v, %v", o, err)
	}
}

// Options that a door has accepted arrive unchanged at the node.
func FuzzUserOptions(f *testing.F) {
	for _, line := range []string{
		"add ann role=read database=shop ttl=90d label=a=b", "token ann credential=certificate ttl=never database=*",
		"set ann disabled=false ttl=1ns", "revoke ann label=old", "revoke ann id=12ab", "remove ann database=shop",
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Split(line, " ")
		name, want, err := ParseUserOptions(args[0], args[1:])
		if err != nil || args[0] == "list" {
			return
		}
		_, got, err := ParseUserOptions(args[0], want.Args(args[0], name)[1:])
		if args[0] == "add" && want.Database == AllDatabases {
			want.Database = "" // the default
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v becomes %+v, %v", line, want, got, err)
		}
	})
}
