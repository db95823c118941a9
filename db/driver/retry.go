package driver

import (
	"cmp"
	"errors"
	"time"
)

// maxMoves bounds how often one request changes its node or session.
const maxMoves = 3

// A step is what follows a failed attempt. The package comment has the table.
type step uint8

const (
	fail               step = iota
	failAndAvoid            // the next request begins at another node
	retry                   // at once
	retryInNewSession       // the cluster has deleted the old one
	retryInNewDatabase      // the old one was dropped
	wait                    // for NoQuorumPause
	waitForHolders          // see lockHolders
	waitForStart            // see Config.AwaitStart
	move                    // to another node, if one answers
	moveToVoter             // which executes what a learner refuses
	reconnect               // close the stream, so that the next attempt prefers another node
	reconnectAndWait
)

// history is what a request may do after a failure, and what has happened to it so far.
type history struct {
	// opens is set if the request has begun with the Begin of its transaction.
	opens bool
	// transacts is set if the answer reports the state of the Conn's transaction.
	transacts bool
	// toVoter is set for a control command that may move to a voter.
	toVoter bool
	// onlyUnlocks is set for the commit of a transaction that has only read, and has not asked for the lock.
	onlyUnlocks bool
	// movesLeft is the number of refusing nodes that the request may still leave. reconnects counts its other changes of
	// node or session.
	movesLeft, reconnects int
	// repeatTimeout is how long a write whose answer was lost is repeated. Zero selects RepeatPatience.
	repeatTimeout time.Duration
	// unknown is the reason why it is not known whether the request was executed; nil while that is known.
	unknown *Error
	// lostAt is when the first answer was lost, refusedAt when a node first lacked a quorum, and leftAt when the request
	// last left a node that the leader does not hear.
	lostAt, refusedAt, leftAt time.Time
	hasAwaitedHolders         bool
	// streamLost is set if the last attempt has lost its stream, and limitsLag if it had the limit lagTimeout.
	streamLost, limitsLag bool
}

// isSettled reports whether a commit that has left its node needs no answer. A quorum has confirmed each read of its
// transaction, and the lock is gone, so nothing remains to be done.
func (h *history) isSettled() bool { return h.onlyUnlocks && !h.leftAt.IsZero() }

// failure is a failed attempt, and the state of its session.
type failure struct {
	err           error
	now           time.Time
	outageTimeout time.Duration
	// within reports that a transaction would end with the stream, and isOver that the context has ended.
	within, isOver, isStarting, mayLeaveDatabase bool
}

// next returns what follows a failed attempt.
func (h *history) next(f failure) step {
	e, isRefusal := errors.AsType[*Error](f.err)
	if !isRefusal {
		e = new(Error)
	}
	isFree := h.unknown == nil && !f.within // nothing depends on the attempt
	mayRewind := !f.within || h.opens
	mayMove := mayRewind && e.Retry == RetrySame && h.unknown == nil && !h.streamLost
	// The cluster may be healthy although this node lags or is cut off.
	shouldMove := mayMove && h.movesLeft > 0 && (e.Class == ClassStale || e.Class == ClassNoQuorum)
	// A node that was left early might have answered, so the search for another one is more patient than after a loss.
	seeksNode := isFree && f.now.Sub(h.leftAt) < RepeatPatience
	switch {
	case e.term != 0 && !h.hasAwaitedHolders:
		return waitForHolders
	case f.isStarting && isFree && e.Class == ClassNoQuorum && e.Retry == RetrySame:
		return waitForStart
	case mayMove && e.Class == ClassDenied && (h.toVoter || h.transacts && h.movesLeft > 0):
		return moveToVoter
	case shouldMove && f.isOver:
		return failAndAvoid
	case shouldMove:
		return move
	case mayMove && isFree && e.Class == ClassStale && h.limitsLag, seeksNode && errors.Is(f.err, errUnheard):
		return retry
	case mayRewind && e.Class == ClassNoDatabase && f.mayLeaveDatabase:
		return retryInNewDatabase
	case f.isOver:
		return fail
	case seeksNode && errors.Is(f.err, ErrUnreachable) && IsOutage(f.err):
		return wait
	case f.within, h.isSettled():
		return fail
	case h.unknown != nil: // its node may be isolated together with the leader that has received the write
		isKnown := isRefusal && !h.streamLost && (e.isFinal() || e.Retry != RetrySame || e.Class == ClassSession)
		if isKnown || f.now.Sub(h.lostAt)+NoQuorumPause >= max(cmp.Or(h.repeatTimeout, RepeatPatience), f.outageTimeout) {
			return fail
		}
		if errors.Is(e, errUnheard) {
			return reconnect
		}
		return reconnectAndWait
	case e.Retry != RetrySame:
		return fail
	case e.Class == ClassNoQuorum && f.now.Sub(h.refusedAt)+NoQuorumPause < NoQuorumPatience:
		return wait
	case e.Class == ClassShuttingDown && h.reconnects < maxMoves:
		return reconnect
	case e.Class == ClassSession && h.reconnects < maxMoves:
		return retryInNewSession
	}
	return fail
}
