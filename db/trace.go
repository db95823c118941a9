package db

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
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

// lastOf returns the index of the last entry in a message.
func lastOf(m raft.Append) uint64 { return uint64(m.Prev.Index) + uint64(len(m.Entries)) }

// traceReceived notes when entries and their acknowledgements arrive.
func (n *Node) traceReceived(m raft.Message) {
	if !n.tracer.Watched() {
		return
	}
	switch m := m.(type) {
	case raft.Append:
		if len(m.Entries) > 0 {
			n.tracer.Note(watch.Received, lastOf(m), uint64(m.From), time.Now())
		}
	case raft.AppendAck:
		n.tracer.Note(watch.Acknowledged, uint64(m.Match), uint64(m.From), time.Now())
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

// traceRequest notes the beginning and the end of a write that has just ended.
func (s *session) traceRequest(done *sqlpb.Done, took time.Duration) {
	if tracer := &s.node.tracer; done.GetWrote() && tracer.Watched() {
		now := time.Now()
		tracer.Note(watch.Requested, done.Index, 0, now.Add(-took))
		tracer.Note(watch.Finished, done.Index, 0, now)
	}
}

// trace implements the verb by which a peer asks when this node has handled an entry. It waits until the entry is applied.
func (s *session) trace(ctx context.Context, _ raft.Term, args []string) (*table, *fault.Error) {
	index, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil {
		return nil, fault.Protocol("%.64q is not a log index", args[0])
	}
	text, err := json.Marshal(s.node.moments(ctx, index))
	if err != nil {
		return nil, fault.Protocol("encoding the times of an entry: %v", err)
	}
	return &table{columns: []string{"moments"}, rows: [][]any{{string(text)}}}, nil
}

// moments returns when this node has handled an entry. The steps that it has not made when ctx ends are missing.
func (n *Node) moments(ctx context.Context, index uint64) []watch.Moment {
	bounded, cancel := context.WithTimeout(ctx, traceWait)
	defer cancel()
	_ = n.replica.WaitApplied(bounded, raft.Index(index)) // afterwards some steps may be missing
	return n.tracer.Moments(index)
}

// traceWait is how long a node waits for an entry before it reports its steps.
const traceWait = 200 * time.Millisecond

// Trace implements watch.Source.
func (m members) Trace(ctx context.Context, id, index uint64) ([]watch.Moment, error) {
	if raft.ID(id) == m.node.self.Node {
		return m.node.moments(ctx, index), nil
	}
	rows, failed := m.node.ask(ctx, raft.ID(id), "trace", strconv.FormatUint(index, 10))
	if failed != nil {
		return nil, failed
	}
	var moments []watch.Moment
	return moments, decodeOnly(rows, &moments)
}

// decodeOnly decodes the JSON in the only value of a result.
func decodeOnly(rows [][]any, into any) error {
	if text, ok := onlyValue[string](rows); ok && len(text) <= watch.MaxReportBytes {
		return json.Unmarshal([]byte(text), into)
	}
	return fmt.Errorf("a node has sent %d rows instead of one text", len(rows))
}
