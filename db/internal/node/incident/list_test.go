package incident

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/raft"
)

const day = 24 * time.Hour

// member is a data directory with a clock.
type member struct {
	*List
	dir *datadir.Dir
	now time.Time
}

func newMember(t testing.TB) *member {
	m := &member{dir: &datadir.Dir{Path: t.TempDir()}, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	m.restart()
	return m
}

func (m *member) restart() {
	m.List = Open(m.dir, slog.New(slog.DiscardHandler), func() time.Time { return m.now })
}

func (m *member) want(t *testing.T, when string, warnings, listed int) {
	t.Helper()
	if m.restart(); len(m.Warnings()) != warnings || len(m.Listed()) != listed {
		t.Errorf("%s: want %d warnings of %d incidents, got %v of %v", when, warnings, listed, m.Warnings(), m.Listed())
	}
}

func TestOnlyLossesLast(t *testing.T) {
	m := newMember(t)
	gap := Event{Kind: ArchiveGap, Key: "0 17"}
	for _, e := range []Event{{Kind: Healing, Key: "1"}, {Kind: ReplacedDisk, Key: "3"}, gap, gap} {
		m.Record(e)
	}
	m.want(t, "at first", 2, 3)
	m.now = m.now.Add(day)
	m.want(t, "after a day", 1, 3)
	m.now = m.now.Add(400 * day)
	m.want(t, "after a year", 1, 1)

	id := m.Warnings()[0].Incident
	if _, err := m.Acknowledge([]string{id, "other"}, "ann"); err == nil {
		t.Error("an unknown incident was acknowledged")
	}
	m.want(t, "after a refusal", 1, 1)
	if ended, err := m.Acknowledge([]string{id}, "ann"); err != nil || ended[0].AcknowledgedBy != "ann" {
		t.Fatal(ended, err)
	}
	m.want(t, "when acknowledged", 0, 1)
	m.now = m.now.Add(400 * day)
	m.Record(Event{Kind: Healing, Key: "2"})
	if !m.Record(gap) {
		t.Error("the gap is new again")
	}
	m.want(t, "a year later", 0, 1)
}

func TestEventsWithoutKey(t *testing.T) {
	m := newMember(t)
	for round := range 3 {
		m.Record(Event{Kind: RestartedArchive})
		m.now = m.now.Add(time.Hour)
		m.Record(Event{Kind: RestartedArchive})
		m.want(t, fmt.Sprint("round ", round), 1, round+1)
		if _, err := m.Acknowledge([]string{m.Warnings()[0].Incident}, "ann"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFloodKeepsWarnings(t *testing.T) {
	m := newMember(t)
	m.Record(Event{Kind: AbandonedWrites, Key: "0"})
	first := m.Listed()[0]
	var flood []control.Incident
	for i := range 2 * Most {
		flood = append(flood, control.Incident{ID: fmt.Sprint(i), Time: m.now.Add(time.Second), Check: "x"})
	}
	if m.Merge(flood); len(m.Listed()) != Most || m.Listed()[0] != first {
		t.Errorf("%d incidents begin with %v", len(m.Listed()), m.Listed()[0])
	}
}

func TestFailedSaveIsRepeated(t *testing.T) {
	m := newMember(t)
	if err := os.Remove(m.dir.Path); err != nil {
		t.Fatal(err)
	}
	m.Record(Event{Kind: AbandonedWrites, Key: "0"})
	if err := os.Mkdir(m.dir.Path, 0o700); err != nil {
		t.Fatal(err)
	}
	(&Sender{List: m.List, Contacts: func() []Contact { return nil }}).Share(t.Context())
	m.want(t, "after the disk has returned", 1, 1)
}

// Members record and acknowledge at random while messages are lost. In the end all agree with a model, and are silent.
func TestMembersAgree(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		members := []*member{newMember(t), newMember(t), newMember(t)}
		var isCut [3]bool
		messages := make(chan struct{}, 1000)
		var senders []*Sender
		for i, m := range members {
			senders = append(senders, &Sender{
				List:     m.List,
				Contacts: func() []Contact { return []Contact{{Node: raft.ID(i+1) % 3}, {Node: raft.ID(i+2) % 3}} },
				Send: func(_ context.Context, to raft.ID, text string) bool {
					var list []control.Incident
					if err := json.Unmarshal([]byte(text), &list); err != nil || isCut[to] {
						return false
					}
					messages <- struct{}{}
					members[to].Merge(list)
					return true
				},
			})
		}
		isOpen := make(map[string]bool) // by text
		for range 60 {
			i := random.IntN(3)
			m := members[i]
			switch m.now = m.now.Add(time.Second); random.IntN(4) {
			case 0:
				key := fmt.Sprint(random.IntN(8))
				m.Record(Event{Kind: ArchiveGap, Key: key, Text: key})
				if _, isKnown := isOpen[key]; !isKnown {
					isOpen[key] = true
				}
			case 1:
				if list := m.Listed(); len(list) > 0 {
					in := list[random.IntN(len(list))]
					if _, err := m.Acknowledge([]string{in.ID}, fmt.Sprint(i)); err != nil {
						t.Fatal(err)
					}
					isOpen[in.Text] = false
				}
			case 2:
				isCut[i] = !isCut[i]
			default:
				senders[i].Share(t.Context())
			}
		}
		isCut = [3]bool{}
		before := 0
		for range 4 {
			before = len(messages)
			for _, c := range senders {
				c.Share(t.Context())
			}
		}
		for _, m := range members {
			isWrong := func(in control.Incident) bool { return in.Acknowledged.IsZero() != isOpen[in.Text] }
			if got := m.Listed(); len(got) != len(isOpen) || slices.ContainsFunc(got, isWrong) ||
				!slices.Equal(got, members[0].Listed()) || len(messages) > before {
				t.Fatalf("seed %d: got %v, want %v; %d further messages", seed, got, isOpen, len(messages)-before)
			}
		}
	}
}
