package session_test

import (
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A relay that is about to close still looks open. The outcome of a write that the session sent on it would be unknown.
func TestClosingRelayIsDropped(t *testing.T) {
	const grace = time.Second
	tests := []struct {
		name       string
		step       func(*session.RelayCall)
		keepsRelay bool
	}{
		{"an error of the request", func(call *session.RelayCall) {
			call.Fail(&sqlpb.Error{Id: 1, Class: sqlpb.Class_CLASS_BUSY})
		}, true},
		{"an error of the leader's session", func(call *session.RelayCall) {
			call.Fail(&sqlpb.Error{Class: sqlpb.Class_CLASS_BUSY})
		}, false},
		{"an answer within the grace", func(call *session.RelayCall) {
			call.BeginGrace(grace)
			time.Sleep(grace / 2)
		}, true},
		{"an answer after the grace", func(call *session.RelayCall) {
			call.BeginGrace(grace)
			time.Sleep(2 * grace)
		}, false},
	}
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		follower := partOf[cluster.Cluster](c.Follower())
		for _, test := range tests {
			hello := &sqlpb.Hello{Version: cluster.ProtocolVersion}
			stream, err := follower.OpenRelay(c.Context(), c.Leader().DB().ID(), hello)
			must(c, err)
			call := session.NewRelayCall(stream)
			test.step(call)
			isKept := call.End()
			isOpen := stream.Context().Err() == nil
			if isKept != test.keepsRelay || isOpen != test.keepsRelay {
				c.Errorf("after %s, the relay is kept: %t, and open: %t", test.name, isKept, isOpen)
			}
		}
	})
}

// The leader keeps a transaction whose ROLLBACK was not sent. The session's next writes must not run in it, because
// they would be acknowledged and never stored.
func TestUnsentRollback(t *testing.T) {
	interrupter := session.NewInterrupter(t, clientName)
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		client := c.ClientWith(driver.Config{Client: clientName}, c.Follower().Number())
		must(c, client.Exec("create table t(a)"))
		must(c, client.Exec("begin"))
		must(c, client.Exec("insert into t values ('undone')"))
		interrupter.Plan(session.Interruption{Event: session.Moment.PassDeadline, Point: 1})
		err := client.Exec("rollback")
		if err == nil {
			c.Error("the rollback confirms provisional results without the leader")
		}
		must(c, client.Exec("insert into t values ('stored')"))
		expectRows(c, "[[stored]]")
	})
}

// If a follower cannot forward the rows of a write, it must not report that nothing was changed. The rest of the answer
// is still in the relay, and must not reach the next request.
func TestAnswerIsNotForwarded(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		follower := c.Follower()
		client := c.Client(follower.Number())
		must(c, client.Exec("create table t(a)"))
		free := exhaustMemory(follower)
		err := client.Exec(largeWrite)
		free()
		if !errors.Is(err, driver.ErrOutcomeUnknown) {
			c.Errorf("the write returns %v, want an unknown outcome", err)
		}
		// A single write would hide a failure, because the follower repeats it.
		must(c, client.Exec("insert into t values ('first'); insert into t values ('second')"))
		expectRows(c, "[[large] [first] [second]]")
	})
}
