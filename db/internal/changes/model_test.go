package changes

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// logModel applies random operations to a Log, and knows which events it must then contain.
type logModel struct {
	*testing.T
	log    *Log
	random *rand.Rand
	// mostBytes limits the size of an event.
	mostBytes int
	applied   uint64
	batches   []uint64 // the last index of each batch to which the database can return
	events    []uint64 // the index of each event
	isDamaged bool
}

func (m *logModel) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *logModel) publish() { m.log.Publish(m.applied, time.Hour) }

func (m *logModel) add(index uint64) {
	m.log.Add(event(index, strings.Repeat("x", 1+m.random.IntN(m.mostBytes))))
}

// sometimesRelease simulates a full disk in one of so many calls.
func (m *logModel) sometimesRelease(calls int) {
	if m.random.IntN(calls) == 0 {
		m.log.ReleaseOldest()
	}
}

func (m *logModel) reopen() {
	m.must(m.log.Close())
	m.log = open(m.T, m.log.config)
	m.sometimesRelease(10)
	m.publish()
}

// commit records a batch, in which some events are undone. Its events may lack their index.
func (m *logModel) commit() {
	m.applied += 1 + m.random.Uint64N(3)
	index := m.applied
	if m.random.IntN(4) == 0 {
		index = 0
	}
	for range m.random.IntN(4) {
		mark := m.log.Mark()
		m.add(index)
		m.sometimesRelease(60)
		if m.random.IntN(5) == 0 {
			m.log.Undo(mark)
		} else {
			m.events = append(m.events, m.applied)
		}
	}
	m.log.Finish(m.applied)
	m.publish()
	m.batches = append(m.batches, m.applied)
}

// abort records a batch that the database does not commit.
func (m *logModel) abort() {
	m.add(m.applied + 1)
	m.log.Finish(m.applied + 1)
	if m.random.IntN(2) == 0 {
		m.publish()
	} else {
		m.reopen()
	}
}

// loseBatches returns the database to an earlier batch.
func (m *logModel) loseBatches() {
	if lost := m.random.IntN(8); lost < len(m.batches) {
		m.batches = m.batches[:len(m.batches)-lost]
		m.applied = m.batches[len(m.batches)-1]
		m.events = slices.DeleteFunc(m.events, func(index uint64) bool { return index > m.applied })
	}
	m.reopen()
}

// installSnapshot applies entries whose events no reader can get.
func (m *logModel) installSnapshot() {
	m.applied += 1000
	m.events, m.batches = append(m.events, m.applied), nil
	m.publish()
}

// damage cuts, zeroes or removes a file before the newest one, as a crash can.
func (m *logModel) damage() {
	f := m.log.files[m.random.IntN(len(m.log.files)-1)]
	switch m.random.IntN(3) {
	case 0:
		m.must(os.Truncate(f.path, m.random.Int64N(f.size+1)))
	case 1:
		m.must(os.WriteFile(f.path, make([]byte, f.size), 0o600))
	case 2:
		m.must(os.Remove(f.path))
	}
	m.isDamaged = true
	m.reopen()
}

func (m *logModel) step(mayDamage bool) {
	switch choice := m.random.IntN(100); {
	case choice < 70:
		m.commit()
	case choice < 76:
		m.abort()
	case choice < 84:
		m.loseBatches()
	case choice < 86:
		m.installSnapshot()
	case choice < 88:
		m.log.ReleaseOldest()
	case choice < 89:
		m.log.Publish(m.applied, 0)
		m.publish()
	case choice < 92:
		m.log.Rest()
	case choice < 96 && mayDamage && len(m.log.files) > 1:
		m.damage()
	default:
		m.reopen()
	}
}

// read returns the indexes of the events from an index on.
func (m *logModel) read(from uint64) (indexes []uint64, _ error) {
	r, err := m.log.ReadInParts(from)
	if err != nil {
		return nil, err
	}
	for {
		f, ok, err := r.TryNext()
		if !ok {
			return indexes, err
		}
		for e, err := range f.All() {
			if m.must(err); e.Index >= from {
				indexes = append(indexes, e.Index)
			}
		}
	}
}

// check reads from an index that the log claims to have, and returns how many gaps it has reported before.
func (m *logModel) check() (gaps int) {
	for ; ; gaps++ {
		first := m.log.Status().First
		from := first + m.random.Uint64N(2)*m.random.Uint64N(m.applied+2-first)
		got, err := m.read(from)
		if gone, is := errors.AsType[*GoneError](err); is && m.isDamaged && gone.First > first {
			continue
		}
		want := slices.DeleteFunc(slices.Clone(m.events), func(index uint64) bool { return index < from })
		if err != nil || !slices.Equal(got, want) {
			m.Fatalf("from index %d: got %v, %v; want %v", from, got, err, want)
		}
		return gaps
	}
}

// An intact log is read whole, whatever has happened to it. A damaged one is read whole, or reports the gap.
func TestModel(t *testing.T) {
	seeds, gaps := uint64(600), 0
	if testing.Short() {
		seeds = 40
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &logModel{T: t, random: rand.New(rand.NewPCG(seed, 1)), mostBytes: 100, applied: 5}
			config, interval := Config{MaxBytes: 16 * 300}, 1
			if seed%60 >= 58 { // frames that stay in their files
				config.MaxBytes, m.mostBytes, interval = 32<<20, 700_000, 10
			}
			m.log = open(t, config)
			m.publish()
			for step := range 150 {
				if m.step(seed%2 == 1); step%interval == 0 {
					gaps += m.check()
				}
			}
		})
	}
	if gaps == 0 {
		t.Error("no reader has met a gap")
	}
}
