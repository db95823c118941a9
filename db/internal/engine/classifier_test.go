package engine

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/internal/engine/read"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/sqlite"
)

// Long texts wait for each other, and a cancelled one stops waiting. Short texts, and the reads of others, do not wait
// for them.
func TestLongTextsDelayNoOthers(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	newLog(t).must(e, "create table t(a)")
	for range e.limits.Long.Size() {
		e.limits.Long.Await(share.User{})
	}
	long := "select '" + strings.Repeat("x", policy.ShortText) + "'"
	stopped := errors.New("the client has stopped it")
	for name, call := range map[string]func(context.Context) error{
		"Next": func(ctx context.Context) error { _, _, err := e.Next(ctx, long); return err },
		"Query": func(ctx context.Context) error {
			_, err := e.Query(ctx, model.SessionValues{}, long, nil, new(rows))
			return err
		},
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		ended := make(chan error)
		go func() { ended <- call(ctx) }()
		if _, _, err := e.Next(t.Context(), "select a from t where a = '"+name+"'"); err != nil {
			t.Errorf("%s: a short text beside it: %v", name, err)
		}
		if _, err := e.Query(t.Context(), model.SessionValues{}, "select a from t", nil, new(rows)); err != nil {
			t.Errorf("%s: a read beside it: %v", name, err)
		}
		cancel(stopped)
		if err := <-ended; !errors.Is(err, stopped) {
			t.Errorf("%s ends with %v, want %v", name, err, stopped)
		}
	}
	if _, _, err := e.NextNow(long); !errors.Is(err, read.ErrLingers) {
		t.Errorf("NextNow ends with %v, want %v", err, read.ErrLingers)
	}
	e.limits.Long.Free(share.User{}, 1)
	if _, _, err := e.Next(t.Context(), long); err != nil {
		t.Errorf("with a free place: %v", err)
	}
}

// More statements are compiled at the same time than there are connections at the beginning, and none is lost when the
// engine closes.
func TestClassifiersAreClosed(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Config{})
	closed := make(chan error)
	err := e.Reads().Inspect(func(*sqlite.Conn) (err error) {
		go func() { closed <- e.Reads().Close() }()
		for err == nil { // until Close has begun
			_, _, err = e.Next(t.Context(), "select 1")
		}
		if !errors.Is(err, model.ErrClosed) {
			t.Errorf("Next while the classifier closes: %v, want %v", err, model.ErrClosed)
		}
		return nil
	})
	if err := errors.Join(err, <-closed); err != nil {
		t.Error(err)
	}
}
