package verify

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/raft/wal"
)

// awaitHash waits as long as a member makes progress, however slow, and stallTimeout longer. If a member makes no
// progress, the result contains the reason. The answers of a member are returned unchanged.
func TestAwaitHash(t *testing.T) {
	const slow = stallTimeout - time.Second
	answers := func(took time.Duration, list ...Hashing) func(context.Context) (Hashing, *fault.Error) {
		return func(ctx context.Context) (Hashing, *fault.Error) {
			if _, ended := task.Pause(ctx, took, nil); ended != nil {
				return Hashing{}, ended
			}
			h := list[0]
			if len(list) > 1 {
				list = list[1:]
			}
			return h, nil
		}
	}
	never := func(ctx context.Context) (Hashing, *fault.Error) {
		<-ctx.Done()
		return Hashing{}, fault.Ended(ctx)
	}
	behind := func(applied int64) Hashing { return Hashing{Rows: -1, Applied: applied} }
	hashed := func(rows int64) Hashing { return Hashing{Rows: rows, Applied: 9} }
	lost := func(context.Context) (Hashing, *fault.Error) {
		return Hashing{}, fault.NoLeader("the connection was lost")
	}
	const stuck = "it has hashed 7 rows, and made no progress for 30s"
	for name, test := range map[string]struct {
		ask  func(context.Context) (Hashing, *fault.Error)
		want string
		most time.Duration
	}{
		"has the hash":     {answers(0, Hashing{Hash: "abc"}), "abc", 0},
		"reports a reason": {answers(0, Hashing{Why: "it was restarted"}), "it was restarted", 0},
		"is behind and slow": {
			answers(slow, behind(1), behind(2), hashed(0), hashed(5), Hashing{Hash: "abc"}), "abc", 6 * stallTimeout,
		},
		"does not continue": {
			answers(0, behind(1)), "it has applied index 1, and made no progress for 30s", stallTimeout + time.Second,
		},
		"is stuck":              {answers(0, behind(1), hashed(7)), stuck, stallTimeout + time.Second},
		"reports less progress": {answers(time.Second, hashed(7), hashed(6), behind(9)), stuck, stallTimeout + 3*time.Second},
		"is silent":             {never, "no answer for 30s", stallTimeout},
		"stops answering": {func() func(context.Context) (Hashing, *fault.Error) {
			once := answers(0, hashed(7))
			return func(ctx context.Context) (h Hashing, failed *fault.Error) {
				h, failed = once(ctx)
				once = never
				return h, failed
			}
		}(), stuck, stallTimeout + time.Second},
		"loses the connection": {lost, "the connection was lost", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				h := awaitHash(t.Context(), test.ask)
				if h.Hash+h.Why != test.want || time.Since(began) > test.most {
					t.Errorf("%+v after %v, want %q after %v at most", h, time.Since(began), test.want, test.most)
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) { // the client's deadline passes
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if h := awaitHash(ctx, answers(0, behind(1))); !strings.Contains(h.Why, "deadline") {
			t.Errorf("%+v", h)
		}
	})
}

func TestAwaitHashIsCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	h := awaitHash(ctx, func(context.Context) (Hashing, *fault.Error) {
		cancel()
		return Hashing{Rows: 7, Applied: 9}, nil
	})
	if h.Hash != "" || h.Why != fault.Ended(ctx).Error() {
		t.Errorf("got %+v", h)
	}
}

// alone is a transport without peers.
type alone struct{}

func (alone) Send(raft.Message) {}

// idleVerifier returns the Verifier of a node that has applied one entry, and receives no more.
func idleVerifier(t *testing.T) *Verifier {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log := slog.New(slog.DiscardHandler)
	databases, err := engine.OpenSet(engine.Config{Dir: filepath.Join(t.TempDir(), "db"), Logger: log})
	check(err)
	t.Cleanup(func() { check(databases.Close()) })
	options := wal.Options{Dir: t.TempDir(), Cluster: [16]byte{1}, Node: 1}
	empty, err := wal.Create(options)
	check(err)
	r, err := replica.Open(replica.Config{ID: 1, WAL: empty, Machine: databases, Transport: alone{}, Logger: log})
	check(err)
	t.Cleanup(func() { check(r.Close()) })
	_, err = databases.Apply([]raft.Entry{{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryNoop}})
	check(err)
	return &Verifier{databases: databases, replica: r, cluster: cluster.New(cluster.Config{Databases: databases})}
}

// A node reports immediately that it will have no hash if it is quarantined or had applied the entry before the
// verification was known to it. Otherwise it reports its progress.
func TestHashing(t *testing.T) {
	vf := idleVerifier(t)
	ask := func(index raft.Index) Hashing {
		t.Helper()
		h, failed := vf.Progress(t.Context(), "0102030405060708", index)
		if failed != nil {
			t.Fatal(failed)
		}
		return h
	}
	if h := ask(1); !strings.Contains(h.Why, "verify again") || h.Hash != "" {
		t.Errorf("a verification from before the start: %+v", h)
	}
	if h := ask(2); h != (Hashing{Rows: -1, Applied: 1}) {
		t.Errorf("an entry that is not applied yet: %+v", h)
	}
	if _, failed := vf.Progress(t.Context(), "no digits", 1); failed == nil {
		t.Error("an invalid ID is accepted")
	}
	vf.databases.Quarantine(vf.databases.Chain(), datadir.Quarantine{Index: 1, Mine: "0a"})
	if h := ask(2); !strings.Contains(h.Why, "quarantined") || !strings.Contains(h.Why, "unknown which node is right") {
		t.Errorf("a quarantined node: %+v", h)
	}
}
