package replica

import (
	"testing"
	"testing/synctest"
	"time"
)

// The timer fires for ticks that have an effect. Each of the others is counted once, before an event or with the timer.
func TestPulse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPulse()
		passed := func(fired bool, want int) {
			t.Helper()
			if fired {
				<-p.timer.C
			}
			if got := p.passed(fired); got != want {
				t.Errorf("%d ticks passed, want %d", got, want)
			}
		}
		begun := time.Now()
		fires := func(want time.Duration) {
			t.Helper()
			if at := time.Since(begun); at != want {
				t.Errorf("the timer fires at %v, want %v", at, want)
			}
		}
		passed(true, 0)
		fires(1 * Tick)
		p.plan(true, 5)
		time.Sleep(2*Tick + Tick/2)
		passed(false, 2)
		passed(false, 0)
		passed(true, 2)
		fires(6 * Tick)

		p.plan(true, 5)
		time.Sleep(Tick + Tick/2)
		passed(false, 1)
		p.plan(false, 7) // a heartbeat
		passed(true, 6)
		fires(14 * Tick)

		p.plan(true, 7)
		time.Sleep(Tick + Tick/2)
		passed(false, 1)
		p.plan(false, 1) // a proposal
		passed(true, 0)
		fires(16 * Tick)

		p.plan(true, 7)
		time.Sleep(time.Second) // the process is paused
		passed(false, 6)
		passed(true, 0)
		p.plan(true, 1)
		passed(true, 0)
		fires(16*Tick + time.Second + Tick)
	})
}
