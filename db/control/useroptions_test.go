package control

import (
	"reflect"
	"strings"
	"testing"
)

func TestUserOptionsAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"token ann credential=certificate role=read": "role and the lifetime of its user",
		"token ann credential=certificate ttl=2s":    "role and the lifetime of its user",
		"add ann credential=certificate label=x":     "no label",
		"add ann disabled=true":                      "does not apply",
		"add ann database=":                          "not the name of a database",
		"add ann role=read role=admin":               "two values",
		"add ann ttl=36501d":                         "100 years",
		"set ann label=x":                            "does not apply",
		"set ann database=shop":                      "cannot be changed",
		"revoke ann label=":                          "selects no token",
		"revoke ann id":                              "selects no token",
		"revoke ann role=admin":                      "does not apply",
		"remove ann label=old":                       "does not apply",
		"list ann":                                   "takes no name",
		"tokens":                                     "requires the name",
	} {
		args := strings.Fields(line)
		if _, _, err := ParseUserOptions(args[0], args[1:]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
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
