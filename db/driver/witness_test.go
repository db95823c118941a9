package driver

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/waiting"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestWitness proves that questions share a session, that a paused witness delays one no more than a paused address
// does, and that an idle Connector keeps none.
func TestWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(3)
		for _, n := range f.nodes {
			n.serve = func(s *fakeSession, frame *sqlpb.ClientFrame) {
				if id := frame.GetControl().GetId(); id != 0 {
					row := rowsFrame(id, []any{int64(1), int64(0), int64(0), int64(0), int64(0)})
					s.send(columns(id, "heard", "pending", "busy", "hangs", "computes"), row, done(id, &sqlpb.Done{}))
				} else {
					s.answer(frame)
				}
			}
		}
		connector := f.open(t, Config{}).connector
		for i := range 20 {
			if i == 10 {
				f.set(func() { f.nodes[1].serve = func(*fakeSession, *sqlpb.ClientFrame) {} })
			}
			begun := time.Now()
			answer, err := connector.askAbout(waiting.Question{Node: 1, Address: "n1:1"})
			if err != nil || !answer.Heard || time.Since(begun) > Stagger {
				t.Fatalf("question %d: %+v, %v after %v", i, answer, err, time.Since(begun))
			}
			time.Sleep(700 * time.Millisecond)
		}
		time.Sleep(time.Second)
		f.each(func(s *fakeSession) {
			if s.node.dials != 1 || s.node.id != 1 && s.ctx.Err() == nil {
				t.Errorf("%s has had %d connections; the end of its session: %v", s.node.name, s.node.dials, s.ctx.Err())
			}
		})
	})
}
