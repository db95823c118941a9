package watch

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"
)

// journalSize is the number of events that a node keeps.
const journalSize = 200

// Event is a sentence about something that has happened.
type Event struct {
	At   int64  `json:"at"`   // Unix milliseconds
	Node uint64 `json:"node"` // 0: the whole cluster
	// Kind is election, member, snapshot, slow, problem or note.
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// Journal keeps the newest records of a node's log that describe events. A node logs only changes of its state, so this costs
// nothing while it works.
type Journal struct {
	mu      sync.Mutex // guards the fields below
	records []record   // a ring after journalSize records
	count   uint64     // of all records
	// election is the time since which the node takes part in an election, or zero.
	election time.Time
}

// record is a record of the log with its attributes.
type record struct {
	at      time.Time
	level   slog.Level
	message string
	values  map[string]string
	took    time.Duration // of an election
}

// Handler returns a handler that adds records to the journal and passes them on to next.
func (j *Journal) Handler(next slog.Handler) slog.Handler { return &handler{next: next, journal: j} }

func (j *Journal) add(r record) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if r.message == roleChanged {
		switch {
		case r.values["role"] == "leader":
			if !j.election.IsZero() {
				r.took = r.at.Sub(j.election)
			}
			j.election = time.Time{}
		case r.values["leader"] != "0":
			j.election = time.Time{}
		case j.election.IsZero():
			j.election = r.at
		}
	}
	if len(j.records) < journalSize {
		j.records = append(j.records, r)
	} else {
		j.records[j.count%journalSize] = r
	}
	j.count++
}

// Since returns the events after the first count ones, and the new count. name returns the name of a member.
func (j *Journal) Since(count, node uint64, name func(id string) string) ([]Event, uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.count > journalSize {
		count = max(count, j.count-journalSize)
	}
	var events []Event
	own := strconv.FormatUint(node, 10)
	for ; count < j.count; count++ {
		r := &j.records[count%journalSize]
		r.values["node"] = own // some parts of a node do not know its id
		if kind, text := r.sentence(name); text != "" {
			events = append(events, Event{At: r.at.UnixMilli(), Node: node, Kind: kind, Text: text})
		}
	}
	return events, count
}

// handler implements [slog.Handler].
type handler struct {
	next    slog.Handler
	journal *Journal
	attrs   []slog.Attr
}

func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.next.Enabled(ctx, level)
}

func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		noted := record{at: r.Time, level: r.Level, message: r.Message, values: make(map[string]string)}
		add := func(a slog.Attr) bool {
			noted.values[a.Key] = a.Value.String()
			return true
		}
		for _, a := range h.attrs {
			add(a)
		}
		r.Attrs(add)
		if _, hidden := noted.values[Hidden.Key]; !hidden {
			h.journal.add(noted)
		}
	}
	if !h.next.Enabled(ctx, r.Level) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{next: h.next.WithAttrs(attrs), journal: h.journal, attrs: slices.Concat(h.attrs, attrs)}
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{next: h.next.WithGroup(name), journal: h.journal, attrs: h.attrs}
}
