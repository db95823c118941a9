//go:build verify

package verify

import (
	"io"
	"testing"

	"github.com/rsqld/rsqld/db/control"
)

// TestControl proves that the typed client reads the answers of released nodes, and that they do not take the revocation
// of one token for that of all.
func TestControl(t *testing.T) {
	forPrevious(t, func(t *testing.T, old, _ programs) {
		n := newNode(t, old.rsqld).start(t)
		ctx, conn := t.Context(), n.connect(t)
		defer conn.Close()
		c := control.New(conn.Control)
		token, err := c.AddUser(ctx, "ann", control.UserOptions{Label: "new"})
		check(t, err)

		reads := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Error(err)
			}
		}
		reads(c.Nodes(ctx))
		reads(c.Leader(ctx))
		reads(c.Self(ctx))
		reads(c.Status(ctx))
		reads(c.Health(ctx))
		reads(c.Survey(ctx))
		reads(c.Verify(ctx))
		reads(c.MayStop(ctx, "1"))
		reads(c.WhoAmI(ctx))
		reads(c.Users(ctx))
		reads(c.Tokens(ctx, "ann"))
		reads(c.Databases(ctx))
		reads(c.Backup(ctx, io.Discard, control.BackupOptions{}))
		reads(c.Dump(ctx, io.Discard, control.DumpOptions{}))

		if c.RevokeToken(ctx, "ann", control.UserOptions{Label: "old"}) == nil {
			t.Error("a token that does not exist was revoked")
		}
		_, err = n.tryAs(token, "sql", "-c", "select 1")
		check(t, err)
	})
}
