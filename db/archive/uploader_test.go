package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// hooked is a Store that calls a function before each call, which fails with its error.
type hooked struct {
	Store
	before func(ctx context.Context, method, name string) error
}

func (h hooked) Put(ctx context.Context, name string, content []byte) error {
	if err := h.before(ctx, "put", name); err != nil {
		return err
	}
	return h.Store.Put(ctx, name, content)
}

func (h hooked) List(ctx context.Context, prefix string) ([]Object, error) {
	return h.ListAfter(ctx, prefix, "")
}

func (h hooked) ListAfter(ctx context.Context, prefix, after string) ([]Object, error) {
	objects, err := listAfter(ctx, h.Store, prefix, after)
	for _, o := range objects {
		err = errors.Join(err, h.before(ctx, "listed", o.Name))
	}
	return objects, errors.Join(err, h.before(ctx, "list", prefix))
}

func (h hooked) Delete(ctx context.Context, name string) error {
	if err := h.before(ctx, "delete", name); err != nil {
		return err
	}
	return h.Store.Delete(ctx, name)
}

// withSpans returns a node whose archive has a snapshot and five spans that are old enough for a merge.
func withSpans(t *testing.T) (*node, *Uploader, memory) {
	n := newNode(t)
	u := newTestUploader(n)
	n.archive(u)
	for range 5 {
		n.run("insert into t(b) values (random())")
		n.do(u.shipper.step)
	}
	n.now = n.now.Add(time.Hour)
	n.run("delete from t where a = 2")
	n.do(u.shipper.step)
	return n, u, u.config.Store.(memory)
}

// TestMergeFails proves that a merge neither loses entries if its result is damaged, nor adds copies if it may not delete.
func TestMergeFails(t *testing.T) {
	t.Parallel()
	n, u, store := withSpans(t)
	spans := historyOf(t, u).Log
	check := func(want error, objects int) {
		t.Helper()
		u.keeper.due = time.Time{}
		if err := u.keeper.step(t.Context()); !errors.Is(err, want) || len(historyOf(t, u).Log) != objects {
			t.Fatalf("got %v and %+v, want %v and %d spans", err, historyOf(t, u).Log, want, objects)
		}
	}
	u.store.store = hooked{store, func(_ context.Context, method, name string) error {
		if method == "put" {
			store[name] = []byte("truncated")
		}
		return nil
	}}
	check(ErrDamaged, len(spans))
	u.store.store = hooked{store, func(_ context.Context, method, _ string) error {
		if method == "delete" {
			return fs.ErrPermission
		}
		return nil
	}}
	check(fs.ErrPermission, len(spans)+1)
	n.now = n.now.Add(time.Hour)
	n.run("delete from t where a = 3")
	check(fs.ErrPermission, len(spans)+1)
	u.store.store = store
	check(nil, 2)
}

// TestExpiryReadsBack proves that a snapshot does not expire in favour of a damaged one, and that a restore avoids that one.
func TestExpiryReadsBack(t *testing.T) {
	t.Parallel()
	n, u, store := withSpans(t)
	u.config.Keep = day
	write := func(after time.Duration) {
		n.now = n.now.Add(after)
		n.run("insert into t(b) values (random())")
		n.archive(u)
	}
	write(fullInterval)
	write(time.Hour)
	moment, want := Target{Index: n.Set.Applied()}, content(t, n.Default())
	damaged := partName(historyOf(t, u).Snapshots[1].name, 0)
	store[damaged] = store[damaged][1:]
	write(23*time.Hour + time.Minute)
	if got, err := restore(t, u, historyOf(t, u), moment, t.TempDir()); got != want {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// TestCheck proves that each damaged or missing object is named.
func TestCheck(t *testing.T) {
	t.Parallel()
	_, u, store := withSpans(t)
	h, r := historyOf(t, u), Restorer{Store: store, Dir: t.TempDir()}
	if err := r.Check(t.Context()); err != nil {
		t.Error(err)
	}
	delete(store, h.Log[1].name)
	if err := r.Check(t.Context()); !errors.Is(err, ErrGap) || !strings.Contains(err.Error(), "missing entry 4") {
		t.Errorf("without entry 4: %v", err)
	}
	if err := r.CheckFrom(t.Context(), h.end()+1); err != nil {
		t.Errorf("the gap is not accepted: %v", err)
	}
	names := []string{h.Log[3].name, outlineName(h.Snapshots[0].name, 0), partName(h.Snapshots[0].name, 0)}
	store[names[0]], store[names[1]], store[names[2]] = store[names[0]][1:], []byte("x"), nil
	err := r.Check(t.Context())
	if !errors.Is(err, ErrDamaged) && !errors.Is(err, fs.ErrNotExist) || slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(err.Error(), name) }) {
		t.Errorf("after the damage of %v: %v", names, err)
	}
}

// TestEmptied proves that the leader notices an emptied archive at its next upload, and fills it again.
func TestEmptied(t *testing.T) {
	t.Parallel()
	n, u, store := withSpans(t)
	clear(store)
	n.run("delete from t where a = 3")
	n.do(u.shipper.step, u.keeper.step)
	if got, err := restore(t, u, historyOf(t, u), Target{}, t.TempDir()); got != content(t, n.Default()) || u.Status().Gaps != 1 {
		t.Errorf("got %v, %v, and the status %+v", got, err, u.Status())
	}
}

// following is a Source that is not the leader.
type following struct{ *leader }

func (following) Leading() bool { return false }

// TestFollower proves that a follower lists only new objects, that its age grows if the leader archives nothing, and that it
// shows a call without an answer.
func TestFollower(t *testing.T) {
	if _, err := put(t.Context(), memory{}, "x", new(Program).origin()); err != nil { // see TestSim
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		l := &leader{first: 1, last: 1, now: epoch0}
		u, f := newTestUploader(l), newTestUploader(following{l})
		listed, answer := 0, time.Duration(0)
		f.store.store = hooked{u.config.Store, func(_ context.Context, method, _ string) error {
			if method == "listed" {
				listed++
			}
			time.Sleep(answer)
			return nil
		}}
		run := func(uploaders ...*Uploader) time.Duration {
			for range 10 * slowIntervals {
				l.last++
				for _, each := range uploaders {
					if err := each.shipper.step(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(defaultInterval)
			}
			return time.Since(f.Status().Current)
		}
		if age := run(u, f); age > time.Minute || listed > 11*slowIntervals {
			t.Errorf("the age is %v, and %d objects were listed", age, listed)
		}
		if age := run(f); age < 10*time.Minute {
			t.Errorf("after ten minutes without a leader that archives, the age is %v", age)
		}
		answer = time.Hour
		var waiting time.Duration
		seen := make(chan struct{})
		time.AfterFunc(time.Minute, func() { waiting = f.Status().Waiting; close(seen) })
		err := f.shipper.step(t.Context())
		if <-seen; err != nil || waiting != time.Minute || f.Status().Waiting != 0 {
			t.Errorf("a call waits for %v, and afterwards for %v: %v", waiting, f.Status().Waiting, err)
		}
	})
}

// endless is a Source whose snapshots are never ready.
type endless struct {
	Source
	begun func()
}

func (e endless) SnapshotContext(ctx context.Context) (raft.SnapshotReader, error) {
	e.begun()
	<-ctx.Done()
	return nil, ctx.Err()
}

// A node that stops does not wait for the snapshot that it has begun itself.
func TestSecureEndsWithContext(t *testing.T) {
	t.Parallel()
	u := newTestUploader(newNode(t))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	u.config.Source = endless{u.config.Source, cancel}
	if err := u.Secure(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
