package archive

import (
	"context"
	"slices"
	"sync"
	"time"
)

// watched is a Store that knows which calls are running. A file system that hangs returns no error, so only this shows it.
type watched struct {
	store Store

	mu      sync.Mutex
	running []time.Time // the beginnings of the calls, in their order
}

func watch(store Store) *watched { return &watched{store: store} }

func (w *watched) begin() (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	began := time.Now()
	w.running = append(w.running, began)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		i := slices.IndexFunc(w.running, began.Equal)
		w.running = slices.Delete(w.running, i, i+1)
	}
}

// waiting returns the age of the oldest running call.
func (w *watched) waiting() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.running) == 0 {
		return 0
	}
	return time.Since(w.running[0])
}

// abandonDelay is how long a call may continue after the end of its context.
const abandonDelay = time.Second

// callWatched returns the result of a call of the store. Nothing interrupts a file system that hangs, so a call that
// outlasts its context is left behind. Otherwise the node could not stop.
func callWatched[T any](ctx context.Context, w *watched, call func() (T, error)) (none T, _ error) {
	var result T
	done := make(chan error, 1)
	go func() {
		end := w.begin()
		var err error
		result, err = call()
		end()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return result, err
	case <-time.After(abandonDelay):
		return none, ctx.Err()
	}
}

func (w *watched) Put(ctx context.Context, name string, content []byte) error {
	content = slices.Clone(content) // the caller may reuse it while an abandoned call still writes
	_, err := callWatched(ctx, w, func() (any, error) { return nil, w.store.Put(ctx, name, content) })
	return err
}

func (w *watched) Get(ctx context.Context, name string) ([]byte, error) {
	return callWatched(ctx, w, func() ([]byte, error) { return w.store.Get(ctx, name) })
}

func (w *watched) List(ctx context.Context, prefix string) ([]Object, error) {
	return callWatched(ctx, w, func() ([]Object, error) { return w.store.List(ctx, prefix) })
}

func (w *watched) ListAfter(ctx context.Context, prefix, after string) ([]Object, error) {
	return callWatched(ctx, w, func() ([]Object, error) { return listAfter(ctx, w.store, prefix, after) })
}

func (w *watched) Delete(ctx context.Context, name string) error {
	_, err := callWatched(ctx, w, func() (any, error) { return nil, w.store.Delete(ctx, name) })
	return err
}
