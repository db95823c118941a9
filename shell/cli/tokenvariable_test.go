package cli

import (
	"testing"

	"github.com/spf13/pflag"
)

// RSQLD_TOKEN is the join token of a node that joins and has no other credential.
func TestTokenVariableOfStart(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--join", "a:1"}, "@variable"},
		{[]string{"--join", "a:1", "--join-token", "@flag"}, "@flag"},
		{[]string{"--join", "a:1", "--join-secret", "@secret"}, ""},
		{nil, ""},
	} {
		w := newWorld(c.args...)
		w.variables["RSQLD_TOKEN"] = "@variable"
		if got := startedWith(w).Token; got != c.want {
			t.Errorf("%q: the token is %q, want %q", c.args, got, c.want)
		}
	}
}

// A client ignores a join token in RSQLD_TOKEN, so that it can share the environment of a node.
func TestTokenVariableOfClients(t *testing.T) {
	dir := t.TempDir()
	for value, used := range map[string]bool{
		"rsqld1-a-b-c": false, "@" + writeFile(t, dir, "join", "RSQLD1-a-b-c\n"): false,
		"rsqld_a_b_c": true, "@" + writeFile(t, dir, "user", "rsqld_a_b_c\n"): true, "@missing": true,
	} {
		var got target
		flags := pflag.NewFlagSet("client", pflag.ContinueOnError)
		got.flags(flags)
		err := fillFlags(flags, func(name string) (string, bool) { return value, name == "RSQLD_TOKEN" }, false)
		if err != nil || (got.token == value) != used {
			t.Errorf("with %q the token is %q: %v", value, got.token, err)
		}
	}
}
