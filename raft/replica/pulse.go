package replica

import "time"

// pulse causes the ticks of a replica. Waking an idle process costs much more than processing a tick. Therefore the
// timer of an idle replica fires only for ticks that have an effect, such as heartbeats. The handler receives the
// skipped ticks immediately before the next event, so its time is always current.
type pulse struct {
	// timer fires when due ticks have passed since last, the time of the last tick that the handler has received.
	timer *time.Timer
	last  time.Time
	due   int
}

// newPulse returns a pulse whose timer fires after one tick.
func newPulse() pulse { return pulse{timer: time.NewTimer(Tick), last: time.Now(), due: 1} }

// passed returns the number of skipped ticks since the last call. The caller adds the one for which the timer has
// fired. A pause of the process does not increase the result.
func (p *pulse) passed(fired bool) int {
	if p.due == 1 && !fired {
		return 0
	}
	now := time.Now()
	if !fired {
		ticks := max(0, min(int(now.Sub(p.last)/Tick), p.due-1))
		p.last, p.due = p.last.Add(time.Duration(ticks)*Tick), p.due-ticks
		return ticks
	}
	ticks := max(1, min(int((now.Sub(p.last)+Tick/2)/Tick), p.due))
	if p.last = p.last.Add(time.Duration(ticks) * Tick); now.Sub(p.last) > Tick {
		p.last = now
	}
	return ticks - 1
}

// plan sets the timer. idle is the number of ticks until the next one that has an effect. While the replica is busy,
// only the timer itself ends its short period, because idle may change with every event.
func (p *pulse) plan(fired bool, idle int) {
	if fired || idle < p.due || idle > p.due && p.due > 1 {
		p.due = idle
		p.timer.Reset(time.Until(p.last.Add(time.Duration(idle) * Tick)))
	}
}
