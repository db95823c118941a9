package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/db/driver/internal/waiting"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// call is a request in progress.
type call struct {
	conn *Conn
	// reads is set if the request changes nothing or may be executed twice. It may be repeated without a write number.
	reads bool
	// writes is set if the statements of the request may write, also in a transaction.
	writes bool
	// single is set if the text has one statement, atomic if all statements are one write.
	single, atomic bool
	// within is set if the request is part of a transaction, which ends with the stream.
	within bool
	// begin contains the options of the transaction that the request begins, or nil if the transaction has begun. Until then the
	// request may be repeated. beginID is the number of the Begin, which precedes the request.
	begin   *TxOptions
	beginID uint64
	// transacts is set if the answer reports the state of the Conn's transaction.
	transacts bool
	// repeatTimeout is how long a write whose answer was lost is repeated. Zero selects RepeatPatience.
	repeatTimeout time.Duration
	// numbered is set if the request needs a write number. The number stays the same when the request is repeated.
	numbered bool
	seq      uint64 // the write number; zero before it is assigned
	// unknown is the reason why it is not known whether the request was executed; nil while that is known.
	unknown *Error
	// lostAt is when the first answer was lost. The request may have run for any time before.
	lostAt time.Time
	// refusedAt is when a node first refused the request for lack of a quorum.
	refusedAt time.Time
	// moves counts the changes of node or session.
	moves int
	// failover is zero if the request stays at a node that refuses it.
	failover failover
	// stake is what the request loses if it leaves a node that the leader does not hear. departures counts how often
	// it has done so, the last time at leftAt.
	stake      waiting.Stake
	departures int
	leftAt     time.Time
	// onlyUnlocks is set for the commit of a transaction that has only read, and has not asked for the lock.
	onlyUnlocks bool
	// hasAwaitedHolders is set by awaitHolders.
	hasAwaitedHolders bool
	// blank contains the options of the request's transaction if that can begin again at another node, or nil.
	blank *TxOptions
	// streamLost is set if the last attempt ended with the loss of its stream.
	streamLost bool
	// frame returns the frame of an attempt, which contains the remaining time.
	frame func(ctx context.Context, id uint64) *sqlpb.ClientFrame
	// values are the session's values at the first attempt of an Execute, which sets begun.
	values *sqlpb.SessionValues
	begun  bool
	// commits is set if the text ended with a COMMIT, which the node does not receive.
	commits bool

	id     uint64 // of the current attempt
	node   string // name or address, for errors
	cancel canceller

	// The following fields are parts of the call so that they need no allocation of their own.
	wait    waiting.Request
	results Results
	queue   [1]*sqlpb.ServerFrame // results.queue at the beginning
	first   sqlpb.ServerFrame     // the first frame of the answer
	current sqlpb.ServerFrame     // a later frame
}

// run sends the request, and repeats it while that is safe and can succeed.
func (r *call) run(ctx context.Context) (*Results, error) {
	if ctx.Err() != nil {
		return nil, r.finalError(ctx, contextEnded(ctx), nil)
	}
	defer func() {
		r.conn.outcomePending = false
		r.conn.database.endRequest()
	}()
	for {
		frame, err := r.attempt(ctx)
		// An idle session receives the news of its node only together with this answer.
		if err == nil && r.reads && r.failover.left > 0 && r.leaveUnready(ctx) {
			r.cancel.end()
			r.failover.left--
			continue
		}
		if err == nil {
			return r.newResults(frame)
		}
		var refused *Error
		if errors.As(err, &refused) && refused.Class == ClassOutcomeUnknown && r.repeatable() && (r.streamLost || refused.Retry == RetrySame) {
			unknown := *refused
			unknown.Retry = RetryNever // the caller cannot repeat it with the same number
			r.unknown, r.conn.outcomePending = &unknown, true
			if r.lostAt.IsZero() {
				r.lostAt = time.Now()
			}
		}
		if refused != nil && refused.term != 0 && !r.hasAwaitedHolders {
			if r.awaitHolders(ctx, refused.term); ctx.Err() != nil {
				return nil, r.finalError(ctx, contextEnded(ctx), nil)
			}
			continue
		}
		if r.cameTooEarly(refused) {
			if err := r.conn.connector.awaitStart(ctx); err != nil {
				return nil, err
			}
			r.refusedAt = time.Time{}
			continue
		}
		if refused != nil && refused.Class == ClassNoQuorum && r.refusedAt.IsZero() {
			r.refusedAt = time.Now()
		}
		if r.failOver(ctx, refused) || r.leaveDropped(err) {
			continue
		}
		if r.seeksNode(err) && (r.streamLost || sleep(ctx, NoQuorumPause) == nil) {
			continue
		}
		if ctx.Err() != nil || !r.shouldRepeat(refused) || r.prepareRepeat(ctx, refused) != nil {
			return nil, r.finalError(ctx, err, refused)
		}
	}
}

// noteUnknown records that a write may still take effect, if its final error says so. It returns that error.
func (r *call) noteUnknown(err error) error {
	if r.numbered && errors.Is(err, ErrOutcomeUnknown) {
		r.conn.hasUnknownWrite = true
	}
	return err
}

// repeatable reports whether the request may be repeated although it may have been executed. This requires a write
// number and a single write, because the cluster executes a number once.
func (r *call) repeatable() bool { return r.numbered && (r.atomic || r.single) }

// shouldRepeat reports whether to repeat the request after a failed attempt. refused is nil if no node answered.
func (r *call) shouldRepeat(refused *Error) bool {
	switch {
	case r.within, r.isSettled():
		return false
	case r.unknown != nil:
		known := refused != nil && !r.streamLost && (refused.isFinal() || refused.Retry != RetrySame || refused.Class == ClassSession)
		patience := max(cmp.Or(r.repeatTimeout, RepeatPatience), r.conn.outageTimeout())
		return !known && time.Since(r.lostAt)+NoQuorumPause < patience
	case refused == nil || refused.Retry != RetrySame:
		return false
	case refused.Class == ClassNoQuorum:
		return time.Since(r.refusedAt)+NoQuorumPause < NoQuorumPatience
	case refused.Class == ClassShuttingDown, refused.Class == ClassSession:
		r.moves++
		return r.moves <= maxMoves
	}
	return false
}

// prepareRepeat waits before the next attempt. The next attempt uses another node if this one is stopping, or if the
// result of a write is not known: this node may be isolated together with the leader that received the write.
func (r *call) prepareRepeat(ctx context.Context, refused *Error) error {
	if refused != nil && refused.Class == ClassSession {
		r.conn.discardSession()
		return nil
	}
	stops := refused != nil && refused.Class == ClassShuttingDown
	if stops {
		r.conn.avoid(balance.Lost)
	}
	if stops || r.unknown != nil {
		r.conn.closeStream()
	}
	if stops && r.unknown == nil || refused != nil && errors.Is(refused, errUnheard) {
		return nil
	}
	return sleep(ctx, NoQuorumPause)
}

// finalError returns the error of a request that is not repeated.
func (r *call) finalError(ctx context.Context, err error, refused *Error) error {
	if refused != nil && refused.Class == ClassSession {
		r.conn.discardSession()
	}
	switch {
	case r.unknown == nil, refused.isFinal():
		return r.noteUnknown(err)
	case causeOf(ctx) != nil:
		r.unknown.cause = causeOf(ctx)
	case refused != nil && refused.Class == ClassNoDatabase:
		r.unknown.Message += "; " + refused.Message
	}
	return r.noteUnknown(r.unknown)
}

// maxMoves bounds how often one request changes its node or session.
const maxMoves = 3

// sleep waits for d. It returns an error if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// attempt sends the request once and returns the first frame of its answer. If the answer is lost, the error has
// RetrySame for an idempotent request, and ClassOutcomeUnknown for any other.
func (r *call) attempt(ctx context.Context) (*sqlpb.ServerFrame, error) {
	c := r.conn
	r.streamLost = false
	if err := c.ensureReady(ctx); err != nil {
		if ctx.Err() != nil {
			return nil, contextEnded(ctx)
		}
		return nil, err
	}
	r.leaveUnready(ctx)
	r.node = c.name()
	if r.begin != nil {
		c.request++
		r.beginID = c.request
	}
	c.request++
	r.id = c.request
	if r.seq == 0 && r.numbered {
		c.seq++
		r.seq = c.seq
	}
	r.wait = c.newWait(r.stake)
	c.connector.monitor.begin(&r.wait)
	var frame *sqlpb.ServerFrame
	err := r.send(ctx)
	isSent := err == nil
	if isSent {
		frame, err = r.receive(&r.first)
	}
	if c.connector.monitor.end(&r.wait) {
		return nil, r.leaveEarly(ctx)
	}
	if !isSent {
		return nil, err
	}
	if err == nil && frame.GetError() != nil {
		refused := wireError(frame.GetError())
		c.connector.observeIndex(max(refused.index, frame.GetError().Seen))
		if frame.GetError().Id != 0 {
			r.updateTransaction(frame.GetError().Transaction, refused)
			r.updateValues(frame.GetError().SessionValues)
		}
		err = refused
		r.cancel.end()
	}
	if err != nil {
		return nil, r.failed(ctx, err)
	}
	return frame, nil
}

// send sends the request, after the Begin of its transaction if it has one.
func (r *call) send(ctx context.Context) error {
	c, request := r.conn, r.frame(ctx, r.id)
	if c.answeredHere(request) {
		r.cancel.end() // there is nothing to cancel
		return nil
	}
	c.watchProgress(ctx, request)
	r.limitLag(request)
	r.cancel.start(ctx, c, r.id)
	frames := []*sqlpb.ClientFrame{request}
	if r.begin != nil {
		frames = []*sqlpb.ClientFrame{r.beginFrame(ctx, r.beginID, r.begin), request}
	}
	err := c.send(c.stream, frames...)
	r.cancel.sent()
	switch {
	case err == nil:
		return nil
	case errors.Is(err, wire.ErrFrameTooLarge):
		r.cancel.end() // the request was not sent
		if r.begin != nil {
			c.closeStream() // which contains the Begin
		}
		return &Error{Class: ClassTooLarge, Retry: RetryNever, Offset: -1, cause: err,
			Message: fmt.Sprintf("the request is too large: %v; send it in parts", err)}
	}
	c.closeStream() // the node may have received the whole frame
	return r.streamError(ctx, err)
}

func (c *Conn) name() string {
	if name := c.NodeName(); name != "" {
		return name
	}
	return c.address
}

// receive receives the next frame of this request's answer into frame, and returns it. If the Begin of the transaction has
// failed, it returns this error in place of that of the request.
func (r *call) receive(frame *sqlpb.ServerFrame) (*sqlpb.ServerFrame, error) {
	var refused *sqlpb.ServerFrame_Error
	for {
		frame, err := r.conn.receive(frame)
		if err != nil {
			return nil, err
		}
		switch id := frameID(frame); {
		case id == r.id:
			if refused != nil {
				frame.Frame = refused
			}
			return frame, nil
		case r.begin != nil && id == r.beginID:
			if failed, is := frame.Frame.(*sqlpb.ServerFrame_Error); is {
				refused = failed
				continue
			}
			r.conn.noteBegun(r.begin, frame.GetDone())
			r.conn.tx.immediate = r.begin.Immediate
			r.begin, r.within = nil, true
			r.updateTransaction(frame.GetDone().GetTransaction(), nil)
		case id > r.id:
			r.conn.closeStream()
			return nil, protocolError("the node answered request %d, but the last request is %d", id, r.id)
		}
		// Skip the late answer to a ping whose context has ended.
	}
}

func frameID(frame *sqlpb.ServerFrame) uint64 {
	switch f := frame.Frame.(type) {
	case *sqlpb.ServerFrame_Columns:
		return f.Columns.Id
	case *sqlpb.ServerFrame_Rows:
		return f.Rows.Id
	case *sqlpb.ServerFrame_Done:
		return f.Done.Id
	case *sqlpb.ServerFrame_Error:
		return f.Error.Id
	case *sqlpb.ServerFrame_Pong:
		return f.Pong.Id
	}
	return 0
}

// failed returns the error of an attempt from an error of the node or of the stream.
func (r *call) failed(ctx context.Context, err error) error {
	var refused *Error
	if !errors.As(err, &refused) {
		return r.streamError(ctx, err)
	}
	if refused.Class == ClassCancelled || refused.Class == ClassOutcomeUnknown || refused.Class == ClassBusy {
		refused.cause = causeOf(ctx)
	}
	if r.conn.stream != nil || refused.Retry == RetrySame || r.reads && refused.Class == ClassProtocol {
		return refused
	}
	return r.streamError(ctx, refused) // the node ended the session during the request
}

// streamError returns the error of a request whose stream broke.
func (r *call) streamError(ctx context.Context, cause error) error {
	r.cancel.end()
	r.streamLost = true
	r.conn.connector.holders.noteLostNode()
	r.conn.avoid(balance.Lost)
	switch {
	case r.within:
		return r.conn.loseTransaction(r.node, cmp.Or(causeOf(ctx), cause))
	case ctx.Err() == nil:
		return lost(r.node, !r.reads, cause)
	case r.reads:
		return contextEnded(ctx)
	default:
		return lost(r.node, true, context.Cause(ctx))
	}
}

// newResults returns the results that begin with a frame.
func (r *call) newResults(first *sqlpb.ServerFrame) (*Results, error) {
	r.queue[0] = first
	r.results = Results{call: r, queue: r.queue[:], more: true}
	r.conn.streaming = &r.results
	return &r.results, r.results.track(first)
}

// runWithoutRows runs a request whose answer has no rows.
func (r *call) runWithoutRows(ctx context.Context) error {
	results, err := r.run(ctx)
	if err != nil {
		return err
	}
	return results.Close()
}
