package db

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A request keeps its turn for at least one interval and at most two, whenever it begins. The checks end with the last request.
func TestHandovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h handovers
		next := make(chan struct{}, 1)
		turn := &readTurn{end: func() { next <- struct{}{} }}
		for i := range 20 {
			for _, test := range []struct {
				takes time.Duration
				keeps bool
			}{{0, true}, {handoverInterval - 1, true}, {2*handoverInterval + 1, false}, {time.Hour, false}} {
				<-time.After(time.Duration(i) * handoverInterval / 7)
				h.begin(turn)
				<-time.After(test.takes)
				synctest.Wait()
				if keeps := h.end(turn); keeps != test.keeps || keeps != (len(next) == 0) {
					t.Fatalf("after %v the goroutine has the turn: %v, and %d tokens wait", test.takes, keeps, len(next))
				} else if !keeps {
					<-next
				}
			}
		}
		<-time.After(2 * handoverInterval)
		if synctest.Wait(); h.due {
			t.Error("a check is scheduled without a request")
		}
	})
}

// The context of a request ends exactly at its deadline, whether the timer starts with the request or at its handover.
func TestRequestDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r requestContext
		for _, timeout := range []time.Duration{time.Millisecond, nearDeadline, nearDeadline + 1, time.Hour} {
			began := time.Now()
			ctx := r.begin(t.Context(), began, timeout)
			child, cancel := context.WithCancel(ctx)
			handover := time.AfterFunc(2*handoverInterval, r.startTimer)
			<-child.Done()
			handover.Stop()
			cancel()
			if deadline, _ := ctx.Deadline(); time.Since(began) != timeout || !deadline.Equal(time.Now()) {
				t.Errorf("a timeout of %v ends after %v, and its deadline is %v", timeout, time.Since(began), deadline)
			}
			if ctx.Err() != context.DeadlineExceeded || context.Cause(child) != context.DeadlineExceeded {
				t.Errorf("the error is %v, and the cause of a child %v", ctx.Err(), context.Cause(child))
			}
			r.end()
		}
	})
}

// Neither the deadline nor the cancellation of a request affects the next one.
func TestRequestsAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r requestContext
		for name, first := range map[string]func(){
			"ends in time":         func() {},
			"is handed over":       r.startTimer,
			"ends at its deadline": func() { r.startTimer(); <-time.After(time.Second) },
			"is cancelled":         func() { r.cancel(nil) },
		} {
			r.begin(t.Context(), time.Now(), time.Second)
			first()
			r.end()
			next := r.begin(t.Context(), time.Now(), 0)
			r.startTimer()
			<-time.After(time.Hour)
			if _, has := next.Deadline(); has || next.Err() != nil {
				t.Errorf("after a request that %s, the next one has a deadline (%t) or the error %v", name, has, next.Err())
			}
			r.end()
		}
	})
}
