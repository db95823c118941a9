package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func controlFrame(id uint64) *sqlpb.ClientFrame {
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: &sqlpb.Control{Id: id, Verb: "nodes"}}}
}

func beginFrame(id uint64) *sqlpb.ClientFrame {
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Begin{Begin: &sqlpb.Begin{Id: id}}}
}

func cancelFrame(id uint64) *sqlpb.ClientFrame {
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Cancel{Cancel: &sqlpb.Cancel{Id: id}}}
}

// acceptAll gives frames to a session that answers none of its requests.
func acceptAll(t *testing.T, s *Session, frames ...*sqlpb.ClientFrame) *Session {
	t.Helper()
	s.server, s.whileExists = New(Config{}), t.Context()
	for _, frame := range frames {
		if _, failed := s.accept(t.Context(), frame, 0); failed != nil {
			t.Fatalf("%v: %v", frame, failed)
		}
	}
	return s
}

// No request may be sent before the previous answer, except one after Begin (docs/contributing/protocol.md).
func TestOrderOfFrames(t *testing.T) {
	type frames = []*sqlpb.ClientFrame
	for _, test := range []struct {
		name   string
		before frames
		next   *sqlpb.ClientFrame
		class  sqlpb.Class
		says   string
	}{
		{name: "a request", next: controlFrame(1)},
		{name: "a request after Begin", before: frames{beginFrame(1)}, next: controlFrame(2)},
		{name: "Cancel without a request", next: cancelFrame(1)},
		{"two at once", frames{controlFrame(1)}, beginFrame(2), protocol, "request 2 arrived while request 1 runs"},
		{"after Cancel", frames{controlFrame(1), cancelFrame(1)}, controlFrame(2), protocol, "while request 1 runs"},
		{"two after Begin", frames{beginFrame(1), beginFrame(2)}, controlFrame(3), protocol, "request 3 arrived"},
		{"id zero", nil, controlFrame(0), protocol, "id above zero"},
		{"second hello", nil, &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{}}, protocol, "one hello"},
		{"empty frame", nil, &sqlpb.ClientFrame{}, protocol, "does not know"},
	} {
		_, failed := acceptAll(t, new(Session), test.before...).accept(t.Context(), test.next, 0)
		expectError(t, test.name, failed, test.class, test.says)
	}
}

// A closing node lets a transaction finish, and sends everything else to another node.
func TestRequestsAtClosingNode(t *testing.T) {
	for name, test := range map[string]struct {
		session *Session
		class   sqlpb.Class
	}{
		"idle":             {acceptAll(t, new(Session)), sqlpb.Class_CLASS_SHUTTING_DOWN},
		"in a transaction": {acceptAll(t, &Session{transacting: true}), 0},
		"after Begin":      {acceptAll(t, new(Session), beginFrame(1)), 0},
	} {
		test.session.left = func() {}
		_, failed := test.session.accept(t.Context(), controlFrame(2), 0)
		expectError(t, name, failed, test.class, "")
	}
}

// The request after a Begin can be cancelled or time out while it waits, without an effect on the Begin.
func TestWaitingRequestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limited := controlFrame(2)
		limited.GetControl().TimeoutMs = 30
		began := time.Now()
		for _, test := range []struct {
			session *Session
			after   time.Duration
		}{
			{acceptAll(t, new(Session), beginFrame(1), controlFrame(2), cancelFrame(2)), 0},
			{acceptAll(t, new(Session), beginFrame(1), limited, cancelFrame(3)), 30 * time.Millisecond},
		} {
			begin, waiting := test.session.accepted[0], test.session.accepted[1]
			if <-waiting.ctx.Done(); time.Since(began) != test.after || begin.ctx.Err() != nil {
				t.Errorf("the request ends after %v, want %v; Begin: %v", time.Since(began), test.after, begin.ctx.Err())
			}
		}
	})
}
