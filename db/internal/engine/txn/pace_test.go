package txn

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/share"
)

// A bulk load would crawl beside a long write if each of its brief statements waited for a turn.
func TestBriefCallNeedsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := share.New(share.Turns, 1)
		turns.Await(share.User{})
		m := NewManager(Config{Turns: turns})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		p := newPacer(ctx, &Transaction{m: m, effort: effortMeter{computed: time.Hour}}, new(writer.Writer))
		p.reads.checked = time.Hour // no check of the disk is due
		defer p.end()
		if time.Sleep(time.Millisecond); !p.continues() {
			t.Error("a call waits for a turn after 1 ms")
		}
		if time.Sleep(50 * time.Millisecond); p.continues() {
			t.Error("a call of a long transaction needs no turn after 50 ms")
		}
	})
}
