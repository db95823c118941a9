package whole

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// Counts contains the numbers of events in one or several runs.
type Counts struct {
	// Requests is the number of requests of clients, Unknown of those with an unknown outcome, and Refused of those
	// that failed without an effect.
	Requests, Unknown, Refused int
	// Conflicts is the number of refused requests that were concurrent transactions with a conflict.
	Conflicts int
	// Retries is the number of writes that a driver repeated, Relays of writes to nodes that were not the leader, and
	// Cuts of faults of streams and packets.
	Retries, Relays, Cuts int
	// Moves is the number of idle sessions that a driver has moved to another node.
	Moves int
	// Kills is the number of killed nodes, and PowerLosses of those that also lost writes.
	Kills, PowerLosses int
	// NamedLosses is the number of writes to the files of named databases that power failures have undone.
	NamedLosses int
	// Restores and Drops count the restored and the dropped databases of Cluster.Churn.
	Restores, Drops int
	// Damages is the number of damaged files of named databases.
	Damages int
	// Snapshots is the number of chunks of snapshots that nodes have sent.
	Snapshots int
	// Faults is the number of other faults.
	Faults int
}

func (c Counts) String() string {
	return fmt.Sprintf("requests=%d unknown=%d refused=%d conflicts=%d retries=%d relays=%d cuts=%d moves=%d kills=%d power_losses=%d "+
		"named_losses=%d restores=%d drops=%d damages=%d snapshot_chunks=%d faults=%d",
		c.Requests, c.Unknown, c.Refused, c.Conflicts, c.Retries, c.Relays, c.Cuts, c.Moves, c.Kills, c.PowerLosses,
		c.NamedLosses, c.Restores, c.Drops, c.Damages, c.Snapshots, c.Faults)
}

// Tally counts events. It is safe for concurrent use.
type Tally struct {
	mu     sync.Mutex
	counts Counts
}

func (t *Tally) add(f func(*Counts)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(&t.counts)
}

// Counts returns the current counts.
func (t *Tally) Counts() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts
}

// History contains the events of a run in the order of virtual time. A seed reproduces the faults of a run but not the
// whole run, so the report of a failure must contain the events around it.
type History struct {
	begun time.Time

	mu     sync.Mutex
	events []event
}

// event is a line of a History.
type event struct {
	at   time.Duration
	who  string // a client, a node, or "fault"
	what string
}

// now returns the virtual time since the start of the run in nanoseconds.
func (h *History) now() int64 { return int64(time.Since(h.begun)) }

// Note adds an event. who is a client, a node or "fault".
func (h *History) Note(who, format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, event{time.Since(h.begun), who, fmt.Sprintf(format, args...)})
}

// before and after limit the events that Around returns.
const (
	before = 5 * time.Second
	after  = time.Second
)

// Around returns the events near a time that concern a client, a node or a fault. It omits those of other clients.
func (h *History) Around(at time.Duration, client string) string {
	return h.text(func(e event) bool {
		return e.at >= at-before && e.at <= at+after && (e.who == client || !strings.HasPrefix(e.who, "client"))
	})
}

// String returns all events.
func (h *History) String() string { return h.text(func(event) bool { return true }) }

func (h *History) text(matches func(event) bool) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var text strings.Builder
	for _, e := range h.events {
		if matches(e) {
			fmt.Fprintf(&text, "%12v %-9s %s\n", e.at, e.who, e.what)
		}
	}
	return text.String()
}

// writer returns a writer for the log of a node. Each line becomes an event.
func (h *History) writer(who string) historyWriter { return historyWriter{h, who} }

type historyWriter struct {
	history *History
	who     string
}

// Write implements [io.Writer].
func (w historyWriter) Write(line []byte) (int, error) {
	w.history.Note(w.who, "%s", strings.TrimSpace(string(line)))
	return len(line), nil
}
