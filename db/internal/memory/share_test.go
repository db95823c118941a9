package memory

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// Work that exceeds the share runs alone and leaves memory for requests. A cancelled wait takes nothing.
func TestShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Least)
		free, err := b.Changes.Wait(t.Context(), 2*Least)
		if err != nil || b.Requests.Used() == 0 || !b.Requests.Take(1<<20) {
			t.Fatalf("%v with %d bytes in use", err, b.Requests.Used())
		}
		b.Requests.Free(1 << 20)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 2)
		for _, ctx := range []context.Context{ctx, t.Context()} {
			go func() {
				_, err := b.Changes.Wait(ctx, 1)
				ended <- err
			}()
			synctest.Wait()
		}
		cancel()
		if synctest.Wait(); len(ended) != 1 || !errors.Is(<-ended, context.Canceled) {
			t.Fatal("only the cancelled wait may end")
		}
		free()
		if err := <-ended; err != nil || b.Requests.Used() != 1 {
			t.Errorf("%v with %d bytes in use", err, b.Requests.Used())
		}
	})
}
