package heal

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

// doubting applies the entries before a doubtful one, and that one too once it is confirmed.
type doubting struct {
	raft.Snapshotter
	at        raft.Index
	confirmed bool
}

func (d *doubting) Apply(entries []raft.Entry) (results []raft.Result, err error) {
	for _, e := range entries {
		if e.ID.Index == d.at && !d.confirmed {
			return results, &engine.DoubtError{Index: d.at, Err: errors.New("an index disagrees")}
		}
		results = append(results, nil)
	}
	return results, nil
}

// A doubt that is confirmed is no error of the machine. Each call makes progress or fails.
func TestMachineConfirms(t *testing.T) {
	entries := []raft.Entry{{ID: raft.EntryID{Index: 1}}, {ID: raft.EntryID{Index: 2}}}
	for _, test := range []struct {
		at       raft.Index
		confirms bool
		results  int
	}{{1, true, 2}, {2, true, 1}, {1, false, 0}, {2, false, 1}} {
		d := &doubting{at: test.at}
		results, err := Machine(d, func(doubt *engine.DoubtError) error {
			d.confirmed = test.confirms
			if d.confirmed {
				return nil
			}
			return doubt
		}, nil).Apply(entries)
		if len(results) != test.results || (err == nil) != (test.results > 0) {
			t.Errorf("%+v: %d results, error %v", test, len(results), err)
		}
	}
}

// The replica can tell the stop of the databases from their failure.
func TestMachineMarksStop(t *testing.T) {
	databases := noteNode(t, t.TempDir()).databases
	m := Machine(databases, nil, nil)
	restore := func() error { return m.Restore(raft.SnapshotMeta{Size: 1}, strings.NewReader("")) }
	if err := restore(); err == nil || errors.Is(err, replica.ErrClosed) {
		t.Errorf("an incomplete snapshot: %v", err)
	}
	if err := databases.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := m.Apply([]raft.Entry{{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryNoop}})
	if other := restore(); !errors.Is(err, replica.ErrClosed) || !errors.Is(other, replica.ErrClosed) {
		t.Errorf("after the stop: %v, and %v", err, other)
	}
}
