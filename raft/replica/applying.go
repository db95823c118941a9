package replica

import (
	"errors"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// Pauses between attempts to apply after a failure of the state machine. Each pause is twice the previous one.
const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = time.Second
)

// ErrNeedsLeader is matched by a failure of the state machine that only a further entry can end. Unlike other failures
// it leaves the node fit to lead, because all nodes may have it.
var ErrNeedsLeader = errors.New("the state machine waits for a further entry")

// applying is the state of the applier for the handler.
type applying struct {
	// err is the failure that currently prevents applying, or nil.
	err error
	// pause is the pause after the next failure. retryAt is the time of the next attempt, zero during an attempt.
	pause   time.Duration
	retryAt time.Time
}

// Applied reports that the entries up to index are applied.
func (h *Handler) Applied(index raft.Index) {
	// Restored informs the core of the entries that a snapshot contains.
	if h.err == nil && !h.restoring {
		h.node.Applied(index)
	}
}

// ApplyFailed reports a failure of the state machine's environment, such as a full disk or a damaged file. The node is
// unfit to lead until ApplyResumed, except for ErrNeedsLeader. It still votes and acknowledges entries.
func (h *Handler) ApplyFailed(err error) {
	if h.err != nil {
		return
	}
	a := &h.applying
	if a.err == nil || a.err.Error() != err.Error() { // another entry or reason: the previous failure is over
		a.pause = firstRetry
	}
	if a.err == nil {
		h.logFailure("applying paused", err)
	}
	a.err = err
	h.updateFitness()
	a.retryAt = h.env.Clock.Now().Add(a.pause)
	a.pause = min(2*a.pause, lastRetry)
	h.changed = true
}

// logFailure logs a failure of the state machine. One that matches ErrClosed is no fault: the owner of the machine has
// interrupted it in order to close the replica.
func (h *Handler) logFailure(message string, err error) {
	log := h.log.Error
	if errors.Is(err, ErrClosed) {
		log = h.log.Info
	}
	log(message, "term", uint64(h.term), "err", err)
}

// ApplyResumed reports that the state machine applies entries again.
func (h *Handler) ApplyResumed() {
	if h.err != nil || h.applying.err == nil {
		return
	}
	h.applying = applying{}
	h.updateFitness()
	h.log.Info("applying resumed", "term", uint64(h.term))
	h.changed = true
}

// ApplyErr returns the failure that currently prevents applying, or nil.
func (h *Handler) ApplyErr() error { return h.applying.err }

// watchApplier retries after the pause.
func (h *Handler) watchApplier(now time.Time) {
	a := &h.applying
	if a.err != nil && !a.retryAt.IsZero() && !now.Before(a.retryAt) {
		a.retryAt = time.Time{}
		h.env.Committer.Retry()
	}
}
