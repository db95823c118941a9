package session

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// emptyCluster returns a cluster without members, in whose errors a node has only its id.
func emptyCluster(t *testing.T) *cluster.Cluster {
	config := engine.Config{Dir: filepath.Join(t.TempDir(), "db"), Logger: slog.New(slog.DiscardHandler)}
	databases, err := engine.OpenSet(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := databases.Close(); err != nil {
			t.Error(err)
		}
	})
	return cluster.New(cluster.Config{Databases: databases})
}

// The leader's error is forwarded unchanged, except for errors that only this node can determine: that the leader is
// shutting down, and why a request was cancelled.
func TestRelayedRefusals(t *testing.T) {
	sv := &Server{cluster: emptyCluster(t), life: task.NewLifetime()}
	late, cancel := context.WithDeadline(t.Context(), time.Now())
	defer cancel()
	never, same := sqlpb.Retry_RETRY_NEVER, sqlpb.Retry_RETRY_SAME
	goes := &sqlpb.Error{Class: sqlpb.Class_CLASS_SHUTTING_DOWN, Retry: same, Message: "leader's message"}
	partly := &sqlpb.Error{Class: sqlpb.Class_CLASS_SHUTTING_DOWN, Retry: never, Message: "leader's message"}
	cancelled := &sqlpb.Error{Class: sqlpb.Class_CLASS_CANCELLED, Message: "leader's message"}
	for _, test := range []struct {
		name            string
		ctx             context.Context
		e               *sqlpb.Error
		passed, changes bool
		class           sqlpb.Class
		retry           sqlpb.Retry
		own             bool // this node replaces the message
	}{
		{"the leader shuts down", t.Context(), goes, false, true, sqlpb.Class_CLASS_NO_QUORUM, same, true},
		{"the leader shuts down during the answer", t.Context(), goes, true, false, sqlpb.Class_CLASS_SHUTTING_DOWN, never, false},
		{"the leader shuts down during the request", t.Context(), partly, false, true, sqlpb.Class_CLASS_SHUTTING_DOWN, never, false},
		{"a read at the deadline", late, cancelled, false, false, sqlpb.Class_CLASS_CANCELLED, never, true},
		{"a write at the deadline", late, cancelled, false, true, sqlpb.Class_CLASS_CANCELLED, never, false},
		{"the leader's own deadline", t.Context(), cancelled, false, false, sqlpb.Class_CLASS_CANCELLED, never, false},
	} {
		c := relayCall{session: &Session{server: sv}, relay: &relay{leader: 2}, forwarded: test.passed, changes: test.changes}
		got := c.leaderError(test.ctx, test.e)
		if got.Class != test.class || got.Retry != test.retry || (got.Message != test.e.Message) != test.own {
			t.Errorf("%s: %v, %v, %q; want %v, %v", test.name, got.Class, got.Retry, got.Message, test.class, test.retry)
		}
	}
	sv.life.End()
	c := relayCall{session: &Session{server: sv}, relay: &relay{leader: 2}, changes: true}
	if got := c.leaderError(t.Context(), cancelled); got.Class != sqlpb.Class_CLASS_SHUTTING_DOWN || got.Retry != same {
		t.Errorf("a write that the closing node has cancelled: %v, %v", got.Class, got.Retry)
	}
}

// After a relay breaks, the outcome of a write is unknown. A read is repeated unless the client has received rows.
func TestRelayBroke(t *testing.T) {
	sv := &Server{cluster: emptyCluster(t)}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for _, test := range []struct {
		name            string
		ctx             context.Context
		passed, changes bool
		class           sqlpb.Class
		again           bool
	}{
		{"a write", t.Context(), false, true, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, false},
		{"a cancelled write", over, false, true, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, false},
		{"a read", t.Context(), false, false, sqlpb.Class_CLASS_NO_QUORUM, true},
		{"a read with rows", t.Context(), true, false, sqlpb.Class_CLASS_NO_QUORUM, false},
		{"a cancelled read", over, false, false, sqlpb.Class_CLASS_CANCELLED, false},
	} {
		c := relayCall{session: &Session{server: sv}, relay: &relay{leader: 2}, forwarded: test.passed, changes: test.changes}
		if got := c.relayLost(test.ctx, errReplaced); got.Class != test.class || got.NotExecuted() != test.again {
			t.Errorf("%s: %v, %v, %v", test.name, got.Class, got.Retry, got)
		}
	}
}

// A client may repeat a write whose node closes while the write waits at the leader, if the write is one log entry.
func TestAttemptErrors(t *testing.T) {
	closing, end := context.WithCancelCause(t.Context())
	end(fault.ErrClosing)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	never, same := sqlpb.Retry_RETRY_NEVER, sqlpb.Retry_RETRY_SAME
	for _, test := range []struct {
		name   string
		ctx    context.Context
		single bool
		from   sqlpb.Class
		class  sqlpb.Class
		retry  sqlpb.Retry
	}{
		{"the node closes before the proposal", closing, true, sqlpb.Class_CLASS_CANCELLED, sqlpb.Class_CLASS_SHUTTING_DOWN, same},
		{"the node closes after the proposal", closing, true, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, same},
		{"the node closes during a script", closing, false, sqlpb.Class_CLASS_CANCELLED, sqlpb.Class_CLASS_CANCELLED, never},
		{"the client cancels", cancelled, true, sqlpb.Class_CLASS_CANCELLED, sqlpb.Class_CLASS_CANCELLED, never},
		{"the client cancels after the proposal", cancelled, true, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, never},
		{"the leader fails", t.Context(), true, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, same},
	} {
		sv := &Server{life: task.NewLifetime()}
		if test.ctx == closing {
			sv.life.End()
		}
		e := &execution{server: sv, request: &sqlpb.Execute{Seq: 1}, single: test.single}
		if got := e.attemptError(test.ctx, &fault.Error{Class: test.from}); got.Class != test.class || got.Retry != test.retry {
			t.Errorf("%s: %v, %v; want %v, %v", test.name, got.Class, got.Retry, test.class, test.retry)
		}
	}
}

// A transfer succeeds if the leader was replaced before it answered, but not if its relay ended for another reason.
func TestLeaderReplaced(t *testing.T) {
	for _, test := range []struct {
		why       error
		forwarded bool
		want      bool
	}{{errReplaced, false, true}, {errReplaced, true, false}, {errSilent, false, false}, {nil, false, false}} {
		c := relayCall{relay: &relay{leader: 2}, forwarded: test.forwarded}
		if test.why != nil {
			c.relay.reason.Store(&test.why)
		}
		if got := c.leaderReplaced(); got != test.want {
			t.Errorf("%v, forwarded %v: %v", test.why, test.forwarded, got)
		}
	}
	if (&relayCall{}).leaderReplaced() {
		t.Error("a request without a relay")
	}
}
