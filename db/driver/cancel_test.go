package driver

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// lastMoment is a context that ends when the driver begins to watch it. From then on it delays its caller, as a busy
// machine can.
type lastMoment struct {
	context.Context
	cancel context.CancelFunc
}

func (c lastMoment) Done() <-chan struct{} {
	c.cancel()
	return c.Context.Done()
}

func (c lastMoment) Deadline() (time.Time, bool) {
	if c.Err() != nil {
		time.Sleep(10 * time.Millisecond)
	}
	return c.Context.Deadline()
}

// A Cancel never precedes its request. A node would ignore it and execute the request. The test uses real time, because
// virtual time stops while the Cancel waits for a mutex.
func TestCancelFollowsRequest(t *testing.T) {
	f := newFake(1)
	var running uint64
	f.nodes[0].serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
		switch id := frame.GetCancel().GetId(); {
		case frame.GetExecute() != nil:
			running = frame.GetExecute().Id
		case id == 0:
			s.answer(frame)
		case id == running:
			s.send(failed(id, sqlpb.Class_CLASS_CANCELLED, sqlpb.Retry_RETRY_SAME, "cancelled"))
		}
	}
	c := f.begun(t, Config{}, TxOptions{})
	ctx, cancel := context.WithCancel(t.Context())
	if _, err := all(lastMoment{ctx, cancel}, c, Request{SQL: "insert"}); !errors.Is(err, ErrCancelled) || f.nodes[0].cancels() != 1 {
		t.Errorf("got %v after %d cancels", err, f.nodes[0].cancels())
	}
}
