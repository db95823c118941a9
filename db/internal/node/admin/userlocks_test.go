package admin

import (
	"context"
	"testing"
	"testing/synctest"
)

// A change waits only for one of the same user, and its caller can give up meanwhile.
func TestUserLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var locks userLocks
		ended := make(chan bool, 3)
		change := func(ctx context.Context, name string) {
			unlock, failed := locks.lock(ctx, name)
			if failed == nil {
				unlock()
			}
			ended <- failed == nil
		}
		unlock, failed := locks.lock(t.Context(), "ann")
		if failed != nil {
			t.Fatal(failed)
		}
		impatient, cancel := context.WithCancel(t.Context())
		go change(t.Context(), "ann")
		go change(impatient, "ann")
		go change(t.Context(), "bob")
		for i, event := range []func(){func() {}, cancel, unlock} {
			event()
			synctest.Wait()
			if len(ended) != 1 || <-ended != (i != 1) {
				t.Fatalf("after event %d, another change has ended than bob's, the cancelled one and ann's", i)
			}
		}
	})
}
