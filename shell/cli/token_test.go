package cli

import (
	"strings"
	"testing"
)

// TestToken proves which request each form of the command sends, and that invalid forms send none.
func TestToken(t *testing.T) {
	for _, c := range []struct {
		args         []string
		code         int
		stdout, says string
	}{
		{[]string{"token"}, 0, "token\n", ""},
		{[]string{"token", "--learner", "--rotate", "--ttl", "2d"}, 0, "token learner rotate ttl=2d\n", ""},
		{[]string{"token", "list"}, 0, "x\ntoken list\n", ""},
		{[]string{"token", "revoke", "0123"}, 0, "x\ntoken revoke 0123\n", ""},
		{[]string{"token", "revoke"}, 2, "", "no token given"},
		{[]string{"token", "list", "all"}, 2, "", "takes no argument"},
		{[]string{"token", "list", "--rotate"}, 2, "", "applies to a new token, not to list"},
		{[]string{"token", "--ttl", "0h"}, 2, "", "not a duration above zero"},
		{[]string{"token", "rsqld1-secret"}, 2, "", "unknown action; usage: rsqld token [list | revoke ID]"},
	} {
		newWorld(c.args...).expect(t, c.code, c.stdout, c.says)
	}
}

// TestJoinTokenSources proves the sources of the join token of start: --token is a synonym of --join-token, the command
// line takes precedence over the environment and the configuration file, and RSQLD_TOKEN contains a user's token. A
// token on the command line causes a warning.
func TestJoinTokenSources(t *testing.T) {
	file := writeFile(t, t.TempDir(), "config", "token = @file\n")
	for _, c := range []struct {
		args     []string
		variable string // RSQLD_JOIN_TOKEN
		want     string
		warned   bool
	}{
		{[]string{"--token", "@t"}, "variable", "@t", false},
		{[]string{"--join-token", "@t"}, "variable", "@t", false},
		{nil, "variable", "variable", false},
		{nil, "", "", false},
		{[]string{"--config", file}, "", "@file", false},
		{[]string{"--config", file}, "variable", "variable", false},
		{[]string{"--config", file, "--token=@t"}, "", "@t", false},
		{[]string{"--token", "secret"}, "", "secret", true},
		{[]string{"-join-token=secret"}, "", "secret", true},
	} {
		w := newWorld(c.args...)
		w.variables["RSQLD_TOKEN"] = "user"
		if c.variable != "" {
			w.variables["RSQLD_JOIN_TOKEN"] = c.variable
		}
		got := startedWith(w).Token
		if warned := strings.Contains(w.err.String(), "use --join-token @FILE"); warned != c.warned {
			t.Errorf("%q prints %q", c.args, w.err.String())
		}
		if got != c.want {
			t.Errorf("%q with the variable %q: the token is %q, want %q", c.args, c.variable, got, c.want)
		}
	}
}

func TestFileInPlaceOfToken(t *testing.T) {
	path := writeFile(t, t.TempDir(), "token", "")
	w := newWorld("nodes", "--addr", "127.0.0.1:1", "--token", path)
	w.connect = connect
	mustContain(t, w.output(t, exitUsage), "write @"+path)
}
