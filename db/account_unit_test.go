package db

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/access"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A client whose node was removed from the cluster is redirected to another node. A client without rights gets a
// permanent error.
func TestMayRead(t *testing.T) {
	n := openUnit(t)
	for known := false; !known; _, known = n.cluster.Member(n.self.Node) { // the log adds the node's own row
		if _, ended := task.Pause(t.Context(), time.Millisecond, nil); ended != nil {
			t.Fatal(ended)
		}
	}
	const removed = 99
	for _, test := range []struct {
		name    string
		account access.Account
		want    sqlpb.Class
		retry   sqlpb.Retry
	}{
		{"at a member", access.Account{Name: "a", Fixed: identity.RoleRead, Member: n.self.Node}, 0, 0},
		{"at a removed node", access.Account{Name: "a", Fixed: identity.RoleRead, Member: removed}, sqlpb.Class_CLASS_SHUTTING_DOWN, sqlpb.Retry_RETRY_SAME},
		{"unknown user", access.Account{Name: "nobody", Member: n.self.Node}, sqlpb.Class_CLASS_DENIED, 0},
		{"unknown user at a removed node", access.Account{Name: "nobody", Member: removed}, sqlpb.Class_CLASS_DENIED, 0},
	} {
		failed := n.access.MayRead(&test.account)
		if test.want == 0 && failed != nil || test.want != 0 && (failed == nil || failed.Class != test.want || failed.Retry != test.retry) {
			t.Errorf("%s: %+v", test.name, failed)
		}
	}
}
