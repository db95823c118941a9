package db

import (
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The leader checks the binding itself, because the node that relays a session may be behind.
func TestBindingOfRelayedSession(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const steady = 2 * time.Second // a busy machine causes no election
	leader := openUnitWith(t, Config{Data: dir, ElectionTimeout: steady})
	member := openUnitWith(t, Config{Data: t.TempDir(), Name: "second", ElectionTimeout: steady,
		Join: []string{leader.address}, Token: "@" + filepath.Join(dir, "join-token")})
	if failed := member.progress.AwaitNewest(t.Context()); failed != nil {
		t.Fatal(failed)
	}
	_, term, _ := leader.replica.Leader()
	if failed := leader.stores.Change(t.Context(), term, &commandpb.Command{Body: &commandpb.Command_SetUser{SetUser: &commandpb.SetUser{
		Action: commandpb.SetUser_ACTION_CREATE, User: &commandpb.User{Name: "ann", Role: model.RoleAdmin, Database: model.DefaultDatabase}}}}); failed != nil {
		t.Fatal(failed)
	}
	for _, verb := range []string{"user", "database", "token", "sessions_here", "top_here", "watch", "trace", "reads"} {
		stream, err := member.endpoint.Relay(t.Context(), leader.self.Node)
		if err != nil {
			t.Fatal(err)
		}
		hello := &sqlpb.Hello{Version: cluster.ProtocolVersion, OnBehalf: &sqlpb.Principal{Name: "ann", Issued: math.MaxInt64}}
		if err := exchange(stream, hello, request(verb, "")); err == nil || !strings.Contains(err.Error(), "ann is bound") {
			t.Errorf("%s: %v", verb, err)
		}
		stream.Close()
	}
}
