package metric

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// With one execution in each second of two days, the count of an interval is its length, or up to half as much more.
func TestHistory(t *testing.T) {
	const seconds = 2 * 24 * 3600
	var h history
	for i := range time.Duration(seconds) {
		h.add(i*time.Second, Total{Count: 1})
	}
	for want := int64(1); want < seconds; want += 1 + want/10 {
		if got := h.since(time.Duration(seconds-want) * time.Second).Count; got < want || got > want+want/2 {
			t.Errorf("the last %d seconds have %d executions", want, got)
		}
	}
	if got := h.since(0).Count; got != seconds || len(h) > maxPeriods {
		t.Errorf("%d periods have %d executions", len(h), got)
	}
}

// What is slow now is not forgotten in favour of what was slower long ago.
func TestRecentStatementStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Statements
		for i := range MaxStatements - 1 {
			s.Add(fmt.Sprint("select old", i), Use{Duration: time.Hour})
		}
		time.Sleep(time.Hour)
		s.Add("select slow", Use{Duration: time.Second})
		s.Add("select fast", Use{Duration: time.Millisecond})
		top := s.Recent(time.Minute, 10, func(uint64) bool { return true })
		if len(top) != 2 || top[0].Text != "select slow" {
			t.Errorf("the last minute has %+v", top)
		}
	})
}
