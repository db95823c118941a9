package measure

import (
	"time"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// The types in this file note when the node handles log entries, for the web console. While no console is open, this costs one
// atomic load for each message and each write of the log.

// tracedLog notes when entries are durable on this node.
type tracedLog struct {
	replica.Log
	tracer *watch.Tracer
}

// Append implements replica.Log.
func (l tracedLog) Append(writes ...*raft.Write) error {
	if !l.tracer.Watched() {
		return l.Log.Append(writes...)
	}
	began := time.Now()
	err := l.Log.Append(writes...)
	for _, w := range writes {
		if last := len(w.Entries) - 1; last >= 0 && err == nil {
			index := uint64(w.Entries[last].ID.Index)
			l.tracer.Note(watch.Appended, index, 0, began)
			l.tracer.Note(watch.Stored, index, 0, time.Now())
		}
	}
	return err
}

// TraceLog returns a log that notes when entries are durable.
func TraceLog(log replica.Log, tracer *watch.Tracer) replica.Log { return tracedLog{log, tracer} }

// tracedTransport notes when entries and their acknowledgements are sent.
type tracedTransport struct {
	raft.Transport
	tracer *watch.Tracer
}

// Send implements raft.Transport.
func (t tracedTransport) Send(m raft.Message) {
	if t.tracer.Watched() {
		switch m := m.(type) {
		case raft.Append:
			if len(m.Entries) > 0 {
				t.tracer.Note(watch.Sent, lastOf(m), uint64(m.To), time.Now())
			}
		case raft.AppendAck:
			t.tracer.Note(watch.Answered, uint64(m.Match), uint64(m.To), time.Now())
		}
	}
	t.Transport.Send(m)
}

// TraceTransport returns a transport that notes when entries and their acknowledgements are sent.
func TraceTransport(t raft.Transport, tracer *watch.Tracer) raft.Transport {
	return tracedTransport{t, tracer}
}

// lastOf returns the index of the last entry in a message.
func lastOf(m raft.Append) uint64 { return uint64(m.Prev.Index) + uint64(len(m.Entries)) }

// TraceReceived notes when entries and their acknowledgements arrive.
func TraceReceived(m raft.Message, tracer *watch.Tracer) {
	if !tracer.Watched() {
		return
	}
	switch m := m.(type) {
	case raft.Append:
		if len(m.Entries) > 0 {
			tracer.Note(watch.Received, lastOf(m), uint64(m.From), time.Now())
		}
	case raft.AppendAck:
		tracer.Note(watch.Acknowledged, uint64(m.Match), uint64(m.From), time.Now())
	}
}

// tracedMachine notes when entries are committed and applied.
type tracedMachine struct {
	measuredMachine
	tracer *watch.Tracer
}

// Apply implements raft.Machine.
func (m tracedMachine) Apply(entries []raft.Entry) ([]raft.Result, error) {
	if !m.tracer.Watched() || len(entries) == 0 {
		return m.measuredMachine.Apply(entries)
	}
	began := time.Now()
	results, err := m.measuredMachine.Apply(entries)
	if err == nil {
		last := uint64(entries[len(entries)-1].ID.Index)
		m.tracer.Note(watch.Committed, last, 0, began)
		m.tracer.Note(watch.Applied, last, 0, time.Now())
	}
	return results, err
}

// Machine returns the state machine of the databases, whose work is measured and traced.
func (m *Counters) Machine(databases *engine.Set, tracer *watch.Tracer) raft.Snapshotter {
	return tracedMachine{measuredMachine{databases, m}, tracer}
}
