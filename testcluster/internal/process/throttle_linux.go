package process

import (
	"errors"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// throttleStep is the interval at which Throttle compares the processor time of a process with its allowance. throttleBurst is the
// time for which a process can save its allowance.
const (
	throttleStep  = 2 * time.Millisecond
	throttleBurst = 100 * time.Millisecond
)

// Throttle limits a running process to a share of one core until the test ends. It pauses the process with signals while that has
// used more, which needs no privileges, unlike a control group.
func (p *Process) Throttle(share float64) {
	pid, over := p.run.PID(), make(chan struct{})
	var throttling sync.WaitGroup
	throttling.Go(func() {
		if err := errors.Join(throttle(pid, share, over), unix.Kill(pid, unix.SIGCONT)); err != nil {
			p.t.Errorf("limiting the processor time of %s: %v", p.Name, err)
		}
	})
	p.t.Cleanup(func() {
		close(over)
		throttling.Wait()
	})
}

func throttle(pid int, share float64, over <-chan struct{}) error {
	allowed, err := processorTime(pid)
	ticker := time.NewTicker(throttleStep)
	defer ticker.Stop()
	for last, paused := time.Now(), false; err == nil; {
		select {
		case <-over:
			return nil
		case <-ticker.C:
		}
		var used time.Duration
		if used, err = processorTime(pid); err != nil {
			break
		}
		now := time.Now()
		allowed = min(allowed+time.Duration(share*float64(now.Sub(last))), used+time.Duration(share*float64(throttleBurst)))
		switch last = now; {
		case used > allowed && !paused:
			paused, err = true, unix.Kill(pid, unix.SIGSTOP)
		case used <= allowed && paused:
			paused, err = false, unix.Kill(pid, unix.SIGCONT)
		}
	}
	return err
}

// processorTime is CPU with the resolution of the scheduler.
func processorTime(pid int) (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // the clock that clock_getcpuclockid(3) returns
	return time.Duration(t.Nano()), err
}
