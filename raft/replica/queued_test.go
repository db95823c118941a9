package replica

import (
	"testing"
	"testing/synctest"
	"time"
)

// Patient proposals wait for gatherTime after the first one, until they are enough, for another kind, or for hurry.
func TestPatientProposals(t *testing.T) {
	proposing := func(p *Proposal) func(*inbox) {
		return func(b *inbox) {
			if held, err := b.propose(p); !held && err == nil {
				b.signal()
			}
		}
	}
	for name, c := range map[string]struct {
		end  func(*inbox)
		want time.Duration
	}{
		"time":      {func(*inbox) {}, gatherTime},
		"hurry":     {(*inbox).hurry, time.Millisecond},
		"impatient": {proposing(new(Proposal)), time.Millisecond},
		"enough":    {proposing(&Proposal{Patient: true, Enough: 2}), time.Millisecond},
		"too few":   {proposing(&Proposal{Patient: true, Enough: 3}), gatherTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, began := newInbox(Limits{}.withDefaults()), time.Now()
			for _, pause := range []time.Duration{time.Millisecond, 0} {
				if held, err := b.propose(&Proposal{Patient: true}); !held || err != nil {
					t.Fatalf("%s: held=%t, %v", name, held, err)
				}
				time.Sleep(pause)
			}
			b.hold(false, false) // the end of a turn
			c.end(b)
			<-b.wake
			if waited := time.Since(began); waited != c.want || b.gathers() {
				t.Errorf("%s: the turn comes after %v, want %v", name, waited, c.want)
			}
		})
	}
}
