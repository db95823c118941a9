package store

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestContention(t *testing.T) {
	const work = time.Millisecond
	for name, test := range map[string]struct {
		// Of the transactions of a period, one in every waits.
		count, every int
		waited       time.Duration
		logged       int
	}{
		"a queue":          {200, 1, 3 * work, 1},
		"a slow queue":     {40, 1, 3 * work, 1},
		"readers":          {200, 1, 3 * work, 1},
		"short waits":      {200, 1, work / 2, 0},
		"few transactions": {20, 1, 3 * work, 0},
		"a migration":      {200, 50, time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var c contention
			logged := 0
			for i := range 4 * test.count {
				var waited time.Duration
				if i%test.every == 0 {
					waited = test.waited
				}
				if c.add("shop", false, name != "readers" || i%3 == 0, waited, waited+work) != "" {
					logged++
				}
				time.Sleep(contentionPeriod / time.Duration(test.count))
			}
			if got := c.current(); logged != test.logged || strings.Contains(got, "shop spend 75 %") != (logged > 0) {
				t.Errorf("%s: logged %d times, shows %q", name, logged, got)
			}
			if got := c.current(); strings.Contains(got, "ReadOnly") != (name == "readers") {
				t.Errorf("%s: shows %q", name, got)
			}
			time.Sleep(adviceTime)
			if got := c.current(); got != "" {
				t.Errorf("%s: still shows %q", name, got)
			}
		})
	}
}
