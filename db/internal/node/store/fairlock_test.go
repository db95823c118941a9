package store

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// describedAs is an Owner of which the lock needs only the description.
type describedAs struct {
	Owner
	text string
}

func (d describedAs) Describe() string { return d.text }

func waiting(name string) *holder {
	owner := describedAs{text: name + " at here"}
	return &holder{owner: owner, tx: &Tx{owner: owner}, begun: time.Now()}
}

// Single writes share the lock and a transaction holds it alone, in the order of arrival.
func TestFairLockOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &fairLock{idleTimeout: time.Hour}
		var mu sync.Mutex
		var passed []string
		pass := func(name string, h *holder) {
			go func() {
				if failed := g.acquire(t.Context(), h); failed != nil {
					t.Error(failed)
				}
				mu.Lock()
				defer mu.Unlock()
				passed = append(passed, name)
			}()
			synctest.Wait()
		}
		at := func(want string) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			slices.Sort(passed) // single writes pass in any order
			if got := strings.Join(passed, " "); got != want {
				t.Errorf("passed: %q, want %q", got, want)
			}
			passed = nil
		}
		a, b := waiting("a"), waiting("b")
		pass("w1", nil)
		pass("w2", nil)
		at("w1 w2")
		pass("a", a)
		pass("w3", nil)
		pass("w4", nil)
		pass("b", b)
		pass("w5", nil)
		at("")
		g.leave()
		at("")
		g.leave()
		at("a")
		g.release(b) // it does not hold the lock
		at("")
		g.release(a)
		at("w3 w4")
		g.leave()
		g.leave()
		at("b")
		g.release(b)
		at("w5")
		g.leave()
		pass("a", a)
		at("a")
		pass("b", b)
		go func() {
			if failed := g.enterFirst(t.Context()); failed != nil {
				t.Error(failed)
			}
			mu.Lock()
			defer mu.Unlock()
			passed = append(passed, "urgent")
		}()
		at("")
		g.release(a)
		at("urgent")
		g.leave()
		at("b")
		g.release(b)
	})
}

// A waiter whose context ends does not block others, and its error contains the holder of the lock.
func TestFairLockGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &fairLock{idleTimeout: time.Hour}
		if failed := g.enter(t.Context()); failed != nil {
			t.Fatal(failed)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		gaveUp := make(chan *fault.Error, 1)
		go func() { gaveUp <- g.acquire(short, waiting("impatient")) }()
		synctest.Wait()
		behind := make(chan *fault.Error, 1)
		go func() { behind <- g.enter(t.Context()) }()
		synctest.Wait()
		if failed := <-gaveUp; failed == nil || failed.Class != sqlpb.Class_CLASS_BUSY {
			t.Errorf("the cancelled wait returns %v", failed)
		}
		if failed := <-behind; failed != nil {
			t.Error(failed)
		}
		g.leave()
		g.leave()

		holder := waiting("holder")
		if failed := g.acquire(t.Context(), holder); failed != nil {
			t.Fatal(failed)
		}
		again, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		if failed := g.enter(again); failed == nil || !strings.Contains(failed.Message, "holder at here") {
			t.Errorf("the cancelled wait returns %v", failed)
		}
		cancelled, end := context.WithCancel(t.Context())
		end()
		if failed := g.acquire(cancelled, waiting("x")); failed == nil || failed.Class != sqlpb.Class_CLASS_CANCELLED {
			t.Errorf("cancelled: %v", failed)
		}
		g.release(holder)
		if g.passing != 0 || g.holder != nil || len(g.queue) != 0 {
			t.Errorf("the lock is not empty: %+v", g)
		}
	})
}
