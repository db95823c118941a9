package main

import (
	"testing"
	"time"
)

func TestDelayLine(t *testing.T) {
	const header = "\x45..........."
	line, now := delayLine{delay: time.Millisecond}, time.Now()
	line.put([]byte("\x60, which is the beginning of IPv6"), now)
	line.put([]byte(header), now)
	line.put([]byte(header+"nearfar_first"), now)
	line.put([]byte(header+"nearfar_second"), now.Add(time.Microsecond))
	if wait, has := line.wait(now); !has || wait != time.Millisecond || line.take(now) != nil {
		t.Errorf("the first packet is due after %v (%t)", wait, has)
	}
	now = now.Add(time.Millisecond)
	if got := string(line.take(now)); got != header+"far_nearfirst" || line.take(now) != nil {
		t.Errorf("got %q first", got)
	}
	got := string(line.take(now.Add(time.Second)))
	if _, has := line.wait(now); got != header+"far_nearsecond" || has {
		t.Errorf("got %q second, and a further packet: %t", got, has)
	}
}
