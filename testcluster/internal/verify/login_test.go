//go:build verify

package verify

import (
	"fmt"
	"slices"
	"testing"
)

// checkLogins uses the logins that the release has stored: one with a certificate, and the current one with a token.
func (s *stores) checkLogins(t *testing.T, current programs) {
	n, home := s.open(t, current, stopped).awaitUpgrade(t), t.TempDir()
	run := func(p programs, args ...string) string {
		t.Helper()
		out, err := try(home, "env", slices.Concat([]string{"HOME=" + home, "XDG_CONFIG_HOME=", p.rsqld}, args)...)
		check(t, err)
		return out
	}
	run(s.old, "login", "admin", "--addr", n.Address, "--cred", n.Credential)
	run(s.old, "login", "clerk", "--addr", n.Address, "--token", "@"+s.file("clerk.token"))
	const query = "SELECT DISTINCT k FROM pairs"
	for _, p := range []programs{s.old, current} {
		sameLines(t, "logins", run(p, "login", "--list"), fmt.Sprintf("  admin %s\n* clerk %[1]s\n", n.Address))
		sameLines(t, "rows of the current login", run(p, "sql", "-c", query), "k\nfirstshop\n")
		sameLines(t, "rows of the other login", run(p, "sql", "--login", "admin", "-c", query), "k\nfirst\n")
	}
}
