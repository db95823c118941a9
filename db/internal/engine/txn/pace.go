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
	// room is that of the reads of the call, and nil until their first check. nextCheck is when one is due.
	room      Room
	nextCheck time.Time
}

func newPacer(ctx context.Context, t *Transaction, w *writer.Writer) pacer {
	// A brief call would wait for the whole turns of others, and use only a fraction of its own.
	now, free := time.Now(), max(model.LongTime-t.computed, share.TurnTime)
	return pacer{
		ctx: ctx, t: t, w: w, user: share.UserOf(ctx), longFrom: now.Add(free), nextCheck: now.Add(RoomInterval),
	}
}

// continues is the function of Writer.SetPace.
func (p *pacer) continues() bool {
	if !p.hasRoom() {
		return false
	}
	return time.Until(p.longFrom) > 0 || p.turn.Renew(p.ctx, p.t.m.config.Turns, p.user)
}

// hasRoom checks the disk if that is due, and ends the transaction if it has taken too much.
func (p *pacer) hasRoom() bool {
	if p.t.effort.IsWriting { // only this goroutine changes the effort
		return p.t.hasRoom(p.w)
	}
	if time.Until(p.nextCheck) > 0 {
		return true
	}
	p.nextCheck = time.Now().Add(RoomInterval)
	var err error
	if p.room == nil {
		p.room, err = p.t.m.config.NewRoom(p.w)
	} else {
		err = p.room(true) // on a full disk, a read may look for the rows to delete
	}
	if err != nil {
		p.t.markEnded(err)
	}
	return err == nil
}

// end releases the turn and the references to the call.
func (p *pacer) end() {
	p.turn.Release()
	*p = pacer{}
}
