package replica

import (
	"context"
	"fmt"
)

// Queued is a command that has its place in the order of the proposals.
type Queued struct {
	replica *Replica
	call    *call
	// held reports that the command waits for the current batch, after which the loop proposes it.
	held bool
}

// Queue is the first half of Propose: commands that are queued one after another get consecutive entries in that order, unless
// one is refused. Queue does not block. After an error nothing was proposed. Otherwise the caller must call Wait once.
//
// p.Done, if not nil, is called with the outcome also if Wait has returned before. It must not block. p.Membership is ignored.
func (r *Replica) Queue(p *Proposal) (Queued, error) {
	if len(p.Data) > r.cfg.Limits.MaxEntryBytes {
		return Queued{}, fmt.Errorf("%w: %d bytes, but at most %d are allowed", ErrTooLarge, len(p.Data), r.cfg.Limits.MaxEntryBytes)
	}
	c := r.calls.Get().(*call)
	c.Term, c.Data, c.Reserved, c.Patient, c.Enough, c.observe = p.Term, p.Data, p.Reserved, p.Patient, p.Enough, p.Done
	return r.queue(c)
}

func (r *Replica) queue(c *call) (Queued, error) {
	held, err := r.inbox.propose(&c.Proposal)
	if err != nil {
		r.recycle(c)
		return Queued{}, err
	}
	return Queued{r, c, held}, nil
}

// Wait is the second half of Propose, and has its errors. When ctx ends, it calls withdraw with a function that abandons the
// command if it is still queued. withdraw returns the result of that function, or false if the command must be proposed.
func (q Queued) Wait(ctx context.Context, withdraw func(abandon func() bool) bool) (Applied, error) {
	r, c := q.replica, q.call
	if !q.held {
		r.handle()
	}
	select {
	case o := <-c.outcome:
		r.recycle(c)
		return o.applied, o.err
	case <-ctx.Done():
	}
	if withdraw(c.Abandon) {
		// The inbox still refers to c, so it is not reused.
		return Applied{}, notProposed(ctx.Err())
	}
	select {
	case o := <-c.outcome:
		r.recycle(c)
		return o.applied, o.err
	default:
		return Applied{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
	}
}

// Hurry ends the wait of patient commands.
func (r *Replica) Hurry() { r.inbox.hurry() }

// always is the argument of Wait for a command on which nothing depends.
func always(abandon func() bool) bool { return abandon() }
