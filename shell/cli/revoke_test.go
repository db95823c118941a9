package cli

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestRevokeRole(t *testing.T) {
	o := newOperator(t, 0)
	issue := func(line string) string {
		token, _ := o.must(line)
		return "--token " + strings.TrimSpace(token)
	}
	expect := func(code int, credentials ...string) {
		t.Helper()
		for _, credential := range credentials {
			o.command(`sql -c "select 1" `+credential).output(t, code)
		}
	}
	const valid, revoked = 0, 2
	admin, writer := issue("user add ann --role admin"), issue("user token ann --role write")
	readers := []string{issue("user token ann --role read"), issue("user token ann --role read")}
	o.must("user revoke ann --role read")
	expect(revoked, readers...)
	o.must("user revoke ann --role read") // a script may repeat it
	o.must("user add bob")
	mustContain(t, o.command("user revoke bob --role admin").output(t, 1), "no token with the role admin")
	mustContain(t, o.command("user revoke bob --role read").output(t, 1), "no token with the role read")
	o.must("user revoke bob")
	o.must("user revoke bob --role read") // no access remains
	expect(valid, admin, writer)
	o.must("user revoke ann --role admin")
	expect(revoked, admin)

	file := filepath.Join(t.TempDir(), "ann.pem")
	o.must("user token ann -o " + file)
	mustContain(t, o.command("user revoke ann --role admin").output(t, 1), "has certificates")
	expect(valid, writer)
	o.must("user revoke ann --role write")
	expect(valid, "--cred "+file)
	o.must("user revoke ann --role admin")
	expect(revoked, writer, "--cred "+file)
}

// A backup contains revoked tokens, which stay revoked after a restore.
func TestRestoreWithRevokedToken(t *testing.T) {
	o, dir := newOperator(t, 0), filepath.Join(t.TempDir(), "backup")
	o.must("user add ann")
	revoked, _ := o.must("user token ann --role read")
	o.must("user revoke ann --role read")
	o.must("backup --all " + dir)
	o.must("restore --all --yes " + dir)
	o.command(`sql -c "select 1" --token `+strings.TrimSpace(revoked)).output(t, 2)
}
