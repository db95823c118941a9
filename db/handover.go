package db

import (
	"sync"
	"time"
)

// The goroutine that has read a request executes it, and keeps its turn to read the session's stream meanwhile. Most requests
// end within milliseconds, also writes, and waking another goroutine for each of them would waste processor time. A node
// therefore has one timer, which ends the turns of requests that take long. Until then it does not notice a Cancel or a
// disconnection.

// handoverInterval is the time between two checks of the running requests. A turn ends at the second check.
const handoverInterval = 20 * time.Millisecond

// readTurn identifies one of the two goroutines of a session.
type readTurn struct {
	// next is session.turn. It has room for the token while this goroutine has the turn.
	next chan<- struct{}
}

// handovers ends the turns of goroutines that execute long requests. The zero value is ready for use.
type handovers struct {
	mu sync.Mutex // guards the fields below
	// running contains the turns with a running request. The value reports whether a check has seen the request.
	running map[*readTurn]bool
	// due reports whether a check is scheduled. It is true if running is not empty. An idle node has no checks.
	due bool
}

// begin is called before a request by the goroutine that has the turn. It must call end after the request.
func (h *handovers) begin(t *readTurn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running == nil {
		h.running = make(map[*readTurn]bool)
	}
	h.running[t] = false
	if !h.due {
		h.due = true
		time.AfterFunc(handoverInterval, h.check)
	}
}

// end reports whether the goroutine still has the turn.
func (h *handovers) end(t *readTurn) (hasTurn bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, hasTurn = h.running[t]
	delete(h.running, t)
	return hasTurn
}

// check ends the turns whose requests were running at the previous check.
func (h *handovers) check() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for t, seen := range h.running {
		if seen {
			delete(h.running, t)
			t.next <- struct{}{}
		} else {
			h.running[t] = true
		}
	}
	if h.due = len(h.running) > 0; h.due {
		time.AfterFunc(handoverInterval, h.check)
	}
}
