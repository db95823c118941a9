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

func (w *watched) Put(ctx context.Context, name string, content []byte) error {
	defer w.begin()()
	return w.store.Put(ctx, name, content)
}

func (w *watched) Get(ctx context.Context, name string) ([]byte, error) {
	defer w.begin()()
	return w.store.Get(ctx, name)
}

func (w *watched) List(ctx context.Context, prefix string) ([]Object, error) {
	defer w.begin()()
	return w.store.List(ctx, prefix)
}

func (w *watched) ListAfter(ctx context.Context, prefix, after string) ([]Object, error) {
	defer w.begin()()
	return listAfter(ctx, w.store, prefix, after)
}

func (w *watched) Delete(ctx context.Context, name string) error {
	defer w.begin()()
	return w.store.Delete(ctx, name)
}
