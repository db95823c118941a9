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
	// longFrom is the time from which the call takes turns with the long writes of other databases.
	longFrom time.Time
	turn     share.Turn
}

func newPacer(ctx context.Context, t *Transaction, w *writer.Writer) pacer {
	return pacer{ctx: ctx, t: t, w: w, user: share.UserOf(ctx), longFrom: time.Now().Add(model.LongTime - t.computed)}
}

// continues is the function of Writer.SetPace.
func (p *pacer) continues() bool {
	if p.t.effort.IsWriting && !p.t.hasRoom(p.w) { // only this goroutine changes the effort
		return false
	}
	return time.Until(p.longFrom) > 0 || p.turn.Renew(p.ctx, p.t.m.config.Turns, p.user)
}

// end releases the turn and the references to the call.
func (p *pacer) end() {
	p.turn.Release()
	*p = pacer{}
}
