package db

import (
	"testing"
	"testing/synctest"
	"time"
)

// A request keeps its turn for at least one interval and at most two, whenever it begins. The checks end with the last request.
func TestHandovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h handovers
		next := make(chan struct{}, 1)
		turn := &readTurn{next: next}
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
