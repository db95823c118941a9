package verify

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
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
