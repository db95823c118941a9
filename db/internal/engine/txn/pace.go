package txn

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/writer"
	"github.com/rsqld/rsqld/db/internal/share"
)

// pacer keeps the running call of a transaction, which no default limit of work bounds, from taking the cores and the
// disk of the leader. The writer's lock guards it.
type pacer struct {
	ctx  context.Context
	t    *Transaction
	w    *writer.Writer
	user share.User
	// began is the start of the call. After the time free, it takes turns with the long writes of other databases.
	began time.Time
	free  time.Duration
	turn  share.Turn
	// reads watches the temporary files of the call while it does not write.
	reads spaceWatch
}

func newPacer(ctx context.Context, t *Transaction, w *writer.Writer) pacer {
	// A brief call would wait for the whole turns of others, and use only a fraction of its own.
	free := max(model.LongTime-t.effort.computed, share.TurnTime)
	return pacer{ctx: ctx, t: t, w: w, user: share.UserOf(ctx), began: time.Now(), free: free}
}

// continues is the function of Writer.SetPace.
func (p *pacer) continues() bool {
	elapsed := time.Since(p.began)
	return p.hasRoom(elapsed) && (elapsed < p.free || p.turn.Renew(p.ctx, p.t.m.config.Turns, p.user))
}

func (p *pacer) hasRoom(elapsed time.Duration) bool {
	if p.t.effort.ended.IsWriting {
		return p.t.hasRoom(p.w)
	}
	return p.reads.check(p.t, p.w, elapsed)
}

// end releases the turn and the references to the call.
func (p *pacer) end() {
	p.turn.Release()
	*p = pacer{}
}
