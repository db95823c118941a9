package driver

import (
	"errors"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/waiting"
	"github.com/rsqld/rsqld/db/internal/contact"
)

// waitMonitor runs the [waiting.List] of a Connector. It adds the lock and the clock, and asks one question at a time.
// Its timer stops when no request waits.
type waitMonitor struct {
	ask func(waiting.Question) (contact.Answer, error)
	// background runs a function unless the Connector is closed.
	background func(func())
	distances  *distances

	mu   sync.Mutex // guards the fields below
	list *waiting.List
	// isActive is set while a check is planned or runs.
	isActive bool
}

// begin begins the wait of a request. The caller passes it to end.
func (m *waitMonitor) begin(r *waiting.Request) {
	if r.Stake == waiting.Outcome {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.list.Add(r, time.Now(), time.Duration(m.distances.nearest.Load()))
	if !m.isActive {
		m.plan(waiting.Patience)
	}
}

// end reports whether the request has left its node. Its stream is then closed, even if an answer has just arrived.
func (m *waitMonitor) end(r *waiting.Request) (hasLeft bool) {
	if r.Stake == waiting.Outcome {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.list.Remove(r)
}

// plan plans the next check if a request waits. The caller holds m.mu.
func (m *waitMonitor) plan(pause time.Duration) {
	if m.isActive = !m.list.IsEmpty(); m.isActive {
		time.AfterFunc(pause, func() { m.background(m.check) })
	}
}

// check asks the question that is due, if there is one.
func (m *waitMonitor) check() {
	m.mu.Lock()
	defer m.mu.Unlock()
	q, pause := m.list.Next(time.Now())
	defer m.plan(pause)
	if pause > 0 {
		return
	}
	m.mu.Unlock()
	answer, err := m.ask(q)
	m.mu.Lock()
	switch {
	case errors.Is(err, ErrProtocol):
		m.list.Unsupported(q, time.Now())
	case err != nil: // the requests keep the limits of their streams, and report their own errors
		m.list.Unanswered(q, time.Now())
	default:
		for _, r := range m.list.Answered(q, answer, time.Now()) {
			r.Stream.Close()
		}
	}
}
