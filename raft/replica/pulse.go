package replica

import "time"

// pulse causes the ticks of a replica. Waking an idle process costs much more than processing a tick. Therefore the
// timer of an idle replica fires only for ticks that have an effect, such as heartbeats. The handler receives the
// skipped ticks immediately before the next event, so its time is always current.
type pulse struct {
	// alarm ends when due ticks have passed since last, the time of the last tick that the handler has received.
	alarm alarm
	last  time.Time
	due   int
}

// newPulse returns the pulse of an alarm that ends after one tick.
func newPulse(a alarm) pulse { return pulse{alarm: a, last: time.Now(), due: 1} }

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
		p.alarm.set(time.Until(p.last.Add(time.Duration(idle) * Tick)))
	}
}

// alarm is a timer that one goroutine waits for. The other methods may be called concurrently.
type alarm interface {
	// set replaces the time after which wait returns.
	set(after time.Duration)
	// wait waits for that time or for close.
	wait()
	// close is called once.
	close()
}

// runtimeAlarm is an alarm of the Go runtime. It follows the virtual time of testing/synctest.
type runtimeAlarm struct {
	timer  *time.Timer
	closed chan struct{}
}

func newRuntimeAlarm() *runtimeAlarm { return &runtimeAlarm{time.NewTimer(Tick), make(chan struct{})} }

func (a *runtimeAlarm) set(after time.Duration) { a.timer.Reset(after) }

func (a *runtimeAlarm) wait() {
	select {
	case <-a.timer.C:
	case <-a.closed:
	}
}

func (a *runtimeAlarm) close() { close(a.closed) }
