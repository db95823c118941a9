package session

import (
	"context"
	"testing"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// laggingNode has the data of a read only after some attempts.
type laggingNode struct {
	Progress
	attempts, failures int
}

func (l *laggingNode) Await(context.Context, cluster.Freshness) *fault.Error {
	if l.attempts++; l.attempts <= l.failures {
		return fault.NoLeader("there is an election")
	}
	return nil
}

// A second attempt does not treat a read as fresh after the first one has failed to make it fresh. After a success, the other
// reads of the request do not wait.
func TestFreshAgain(t *testing.T) {
	node := &laggingNode{failures: 2}
	e := &execution{server: &Server{progress: node}, request: &sqlpb.Execute{}, level: sqlpb.Level_LEVEL_LINEARIZABLE}
	for attempt, fresh := range []bool{false, false, true, true} {
		if failed := e.waitFresh(t.Context()); (failed == nil) != fresh {
			t.Errorf("attempt %d: %v", attempt+1, failed)
		}
	}
	if node.attempts != 3 {
		t.Errorf("the request has waited %d times, want 3", node.attempts)
	}
}
