package nodes_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// limited opens a node with config. It returns the node, a session of an administrator, and the token of a user with
// the role write.
func limited(t *testing.T, config db.Config) (n *db.Node, admin *driver.Conn, shop string) {
	t.Helper()
	config.Data = t.TempDir()
	n = openWith(t, config)
	admin = open(t, n, config.Data)
	return n, admin, only(t, admin, "user", "add", "shop")
}

// Logins with unknown credentials are limited per address, and exceeding the limit is logged once. Valid credentials
// from the same address are still accepted.
func TestFailedLogins(t *testing.T) {
	logged := new(lines)
	dir := t.TempDir()
	n := openWith(t, db.Config{Data: dir, Logger: logged.logger()})
	shop := only(t, open(t, n, dir), "user", "add", "shop")
	id, err := identity.Load(filepath.Join(dir, "tls"))
	if err != nil {
		t.Fatal(err)
	}
	login := func() error {
		t.Helper()
		unknown, err := identity.NewUserToken("shop", id.CA)
		if err != nil {
			t.Fatal(err)
		}
		_, err = connect(t, n, driver.Config{Token: unknown.String()})
		if !errors.Is(err, driver.ErrDenied) {
			t.Fatalf("an unknown token: %v", err)
		}
		return err
	}
	const limit = 10
	for i := range limit {
		if err := login(); strings.Contains(err.Error(), "limit failed_logins") {
			t.Errorf("login %d: %v", i+1, err)
		}
	}
	for range 3 {
		if err := login(); !strings.Contains(err.Error(), "too many failed logins: 10 from 127.0.0.1/32 within a minute (limit failed_logins)") {
			t.Errorf("after %d failed logins: %v", limit, err)
		}
	}
	if got := logged.count("msg=refused audit=login"); got != limit+1 {
		t.Errorf("%d log lines for refused logins, want %d", got, limit+1)
	}
	mustRun(t, openAs(t, n, driver.Config{Token: shop}), "select 1")
}

// The sessions of each user are limited, and some sessions of a node are reserved for administrators.
func TestUserSessions(t *testing.T) {
	n, admin, shop := limited(t, db.Config{Limits: transport.Limits{Sessions: 4, UserSessions: 2, AdminSessions: 1}})
	blog, root := only(t, admin, "user", "add", "blog"), only(t, admin, "user", "add", "root", "role=admin")
	for _, step := range []struct{ token, refused string }{
		{shop, ""}, {shop, ""},
		{shop, "database is locked: shop has 2 sessions with this node, the most for one user (limit user_sessions): close some, or use another node"},
		{blog, "the other 1 are for administrators (limit admin_sessions)"},
		{root, ""},
		{root, "clients have 4 sessions with this node, the most that it takes (limit sessions)"},
	} {
		_, err := connect(t, n, driver.Config{Token: step.token})
		if step.refused == "" && err != nil || step.refused != "" && (!errors.Is(err, driver.ErrBusy) || !strings.Contains(err.Error(), step.refused)) {
			t.Errorf("%v, want %q", err, step.refused)
		}
	}
}

// The memory for large answers to one user is limited. A request that waits too long for memory fails with an error.
// Small requests and those of other users are not affected.
func TestUserBytes(t *testing.T) {
	n, admin, shop := limited(t, db.Config{ReaderTimeout: time.Hour, Limits: transport.Limits{UserBytes: 1 << 20, UserBytesWait: 200 * time.Millisecond}})
	token, err := identity.ParseUserToken(shop)
	if err != nil {
		t.Fatal(err)
	}
	session := func() *raw {
		return greetedAs(t, n, token.Credential(), &sqlpb.Hello{Version: 1, Token: token.Secret()})
	}
	const large = "select zeroblob(2000000)"
	slow, other := session(), session()
	slow.execute(&sqlpb.Execute{}, "select zeroblob(30000000)") // more than the kernel buffers
	if frame := slow.next(); frame.GetColumns() == nil {
		t.Fatalf("the first frame is %v", frame)
	}
	other.execute(&sqlpb.Execute{}, large)
	if a := other.answer(); a.err.GetClass() != sqlpb.Class_CLASS_BUSY || !strings.Contains(a.err.GetMessage(), "shop have had 1 MiB for 200ms (limit user_bytes)") {
		t.Errorf("during an unread answer: %v", a.err)
	}
	other.execute(&sqlpb.Execute{}, "select 1")
	if a := other.answer(); a.err != nil {
		t.Errorf("a small request: %v", a.err)
	}
	mustRun(t, admin, large)
	if rows, done := slow.next(), slow.next(); rows.GetRows().GetCount() != 1 || done.GetDone() == nil {
		t.Errorf("the slow client gets %d rows and %v", rows.GetRows().GetCount(), done.GetError())
	}
	other.execute(&sqlpb.Execute{}, large)
	if a := other.answer(); a.err != nil {
		t.Errorf("after the slow client: %v", a.err)
	}
}
