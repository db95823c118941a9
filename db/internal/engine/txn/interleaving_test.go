package txn_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
	"github.com/rsqld/rsqld/db/sqltext"
)

var (
	seeds  = flag.Uint64("seeds", 0, "the number of seeds of TestInterleavings, from -seed on")
	traces = flag.String("traces", "", "a directory for the traces of TestInterleavings, to compare two commits")
)

// seedOfOwnTrigger has the needless conflict that client.isOvertakenByOwnTrigger permits.
const seedOfOwnTrigger = 61960551

// TestInterleavings interleaves transactions, single writes, the applier and faults. The commits must have the results
// and the rows that plain SQLite has if it executes them one after the other. The leader and its clients check the
// rest.
func TestInterleavings(t *testing.T) {
	count := *seeds
	if count == 0 {
		count = 243
		if testing.Short() {
			count = 81
		}
	}
	run := func(n uint64) {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newScheduler(t, n).run(n) })
		})
	}
	for n := *seed; n < *seed+count; n++ {
		run(n)
	}
	if *seeds == 0 {
		run(seedOfOwnTrigger)
	}
}

// scheduler draws the events of one seed.
type scheduler struct {
	*leader
	random *rand.Rand
	// workloads begins with the one that the seed stresses.
	workloads []workload
	schema    string
	// places has one element for each transaction that can be open.
	places [4]place
	// ordered is the number of places whose transactions are concurrent by the setting.
	ordered int
	unique  int
	trace   strings.Builder
}

// place is a connection that runs one transaction after the other.
type place struct {
	*client
	// left is the number of statements before the end.
	left int
	// numbers contains the unique numbers of the statements so far.
	numbers []string
}

// newScheduler derives the options from the seed, so that consecutive seeds try all their combinations.
func newScheduler(t *testing.T, seed uint64) *scheduler {
	s := &scheduler{random: rand.New(rand.NewPCG(seed, 0))}
	digits := seed
	choose := func(n int) int {
		choice := int(digits % uint64(n))
		digits /= uint64(n)
		return choice
	}
	s.workloads = []workload{workloads[choose(len(workloads))]}
	viewAfter := []int{0, 8, math.MaxInt}[choose(3)]
	s.ordered = []int{0, 2, len(s.places)}[choose(3)]
	if s.workloads[0].needsOrderedIDs {
		s.ordered = len(s.places)
	}
	version := uint32(model.NewestVersion)
	if s.workloads[0].since <= 8 && s.random.IntN(4) == 0 {
		version = 8
	}
	for range s.random.IntN(3) {
		w := workloads[s.random.IntN(len(workloads))]
		isChosen := slices.ContainsFunc(s.workloads, func(chosen workload) bool { return chosen.name == w.name })
		if !isChosen && w.since <= version && (!w.needsOrderedIDs || s.ordered == len(s.places)) {
			s.workloads = append(s.workloads, w)
		}
	}
	for _, w := range s.workloads {
		s.schema += w.schema + ";"
	}
	s.leader = newLeader(t, version, strings.ReplaceAll(s.schema, "UUID", "primary key default (uuid7())"), seed)
	txn.SetViewAfter(s.Manager, viewAfter)
	return s
}

func (s *scheduler) run(seed uint64) {
	defer func() {
		if *traces != "" {
			s.check(os.WriteFile(filepath.Join(*traces, fmt.Sprint(seed)), []byte(s.trace.String()), 0o644))
		}
	}()
	for range 400 {
		s.step()
	}
	s.finish()
	s.compare()
}

func (s *scheduler) logf(format string, args ...any) { fmt.Fprintf(&s.trace, format+"\n", args...) }

func (s *scheduler) oneIn(n int) bool { return s.random.IntN(n) == 0 }

// step lets some time pass, and draws an event.
func (s *scheduler) step() {
	time.Sleep(time.Duration(1+s.random.IntN(100)) * time.Millisecond)
	synctest.Wait()
	holder := s.holder()
	switch {
	case len(s.pending) > 0 && s.oneIn(40):
		i := s.random.IntN(len(s.pending))
		s.drop(i)
		s.logf("drop %d", i)
	case len(s.pending) > 0 && s.oneIn(3):
		s.logf("apply: %t", s.applyNext())
	case holder != nil:
		s.advance(slices.IndexFunc(s.places[:], func(p place) bool { return p.client == holder }))
	case s.oneIn(50):
		time.Sleep(6 * time.Minute) // no table is contended afterwards, and no view is open
		s.logf("sleep")
	case s.oneIn(60):
		s.checkpoint()
		s.logf("checkpoint")
	case s.oneIn(10):
		s.writeAlone()
	default:
		s.advance(s.random.IntN(len(s.places)))
	}
}

// draw returns a statement for a place.
func (s *scheduler) draw(p *place) string {
	if s.oneIn(150) {
		return schemaChanges[s.random.IntN(len(schemaChanges))]
	}
	w := s.workloads[0]
	if s.oneIn(2) {
		w = s.workloads[s.random.IntN(len(s.workloads))]
	}
	text := w.statements[s.random.IntN(len(w.statements))]
	text = strings.ReplaceAll(text, "#", strconv.Itoa(s.random.IntN(40)))
	text = strings.ReplaceAll(text, "$", strings.Join(p.numbers, ", "))
	for strings.Contains(text, "@") {
		s.unique++
		p.numbers = append(p.numbers, strconv.Itoa(s.unique))
		text = strings.Replace(text, "@", strconv.Itoa(s.unique), 1)
	}
	return text
}

func (s *scheduler) writeAlone() {
	text := s.draw(new(place))
	if head := sqltext.ParseHead(text); head.ChangesRows() || head.ChangesSchema() {
		s.write(text)
		s.logf("write: %s; entries %08x", text, s.checksum)
	}
}

// advance makes the next call of a place. A transaction often ends directly after its last statement, as most do.
func (s *scheduler) advance(i int) {
	p := &s.places[i]
	if p.client == nil || p.Err() != nil {
		k := concurrent
		if s.oneIn(30) {
			k = exclusive
		} else if i < s.ordered {
			k = bySetting
		}
		*p = place{client: s.begin(k), left: 1 + s.random.IntN(1+s.random.IntN(14))}
		s.logf("%d: %s", i, k)
	}
	if p.left > 0 {
		p.left--
		text := s.draw(p)
		r := s.request()
		s.logf("%d: %s %v => %s", i, text, r, p.run(text, r))
		if p.left > 0 || p.Err() != nil || s.oneIn(2) {
			return
		}
	}
	r := s.request()
	if s.oneIn(8) {
		s.logf("%d: rollback %v => %s", i, r, p.rollback(r))
	} else {
		s.logf("%d: commit %v => %s; entries %08x", i, r, p.commit(r), s.checksum)
	}
}

func (s *scheduler) request() request {
	r := request{isFinal: s.oneIn(8), takesTurns: s.oneIn(4)}
	if s.oneIn(10) {
		r.fault = []fault{cancel, preempt, preempt, kill}[s.random.IntN(4)]
		r.faultAt = 1 + s.random.IntN(4)
	}
	return r
}

// compare checks the results and the final rows against plain SQLite.
func (s *scheduler) compare() {
	plain := newSerial(s.database, strings.ReplaceAll(s.schema, "UUID", "integer primary key"))
	failure := plain.compare(s.commits, s.observations)
	hasWrongRows := false
	for _, w := range s.workloads {
		checks := w.checks
		if s.ordered == len(s.places) {
			checks = slices.Concat(checks, w.idChecks)
		}
		for _, check := range checks {
			if got, want := s.query(check), plain.execute(check).rows; got != want {
				hasWrongRows = true
				s.report(w.name, fmt.Sprintf("%s returns\n%s, but plain SQLite has\n%s", check, got, want))
			}
		}
	}
	if failure != "" && !hasWrongRows { // otherwise it is likely to be their consequence
		s.report("results", failure)
	}
}
