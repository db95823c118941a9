package share

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var ann, shop, till, blog = NewUser("ann", ""), NewUser("shop", "shop"), NewUser("till", "shop"), NewUser("blog", "blog")

// fill takes as much as a user gets.
func fill(p *Pool, u User) (units int64) {
	for p.Take(u, 1) == nil {
		units++
	}
	return units
}

// One user gets a whole pool. Another one is then served at once, or by the next unit if the pool has no reserve. The total is bounded.
func TestEveryPoolHasShares(t *testing.T) {
	const size = 64
	for _, kind := range Kinds {
		synctest.Test(t, func(t *testing.T) {
			p := New(kind, size)
			if got := fill(p, shop); got != size {
				t.Errorf("%s: a single user gets %d of %d", kind.Name, got, size)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var waiting sync.WaitGroup
			defer waiting.Wait()
			for range 3 {
				waiting.Go(func() {
					if p.Wait(ctx, shop) == nil {
						t.Errorf("%s: the user who holds all gets more", kind.Name)
					}
				})
			}
			synctest.Wait()
			if kind == Turns {
				time.AfterFunc(time.Millisecond, func() { p.Free(shop, 1) })
			}
			if err := p.Wait(ctx, blog); err != nil {
				t.Errorf("%s: another user: %v", kind.Name, err)
			}
			for i := 0; fill(p, NewUser(fmt.Sprint(i), "wiki")) > 0; i++ {
				if p.Used() > 17*size {
					t.Fatalf("%s: all users together get %d", kind.Name, p.Used())
				}
			}
		})
	}
}

// Users alternate, however many callers each has.
func TestRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Turns, 1)
		p.Await(shop)
		var order []string
		var callers sync.WaitGroup
		for _, u := range []User{shop, shop, shop, blog, blog, ann} {
			callers.Go(func() {
				p.Await(u)
				order = append(order, u.Name())
				p.Free(u, 1)
			})
			synctest.Wait()
		}
		p.Free(shop, 1)
		callers.Wait()
		if got, want := strings.Join(order, " "), "blog ann shop blog shop shop"; got != want {
			t.Errorf("the order is %s, want %s", got, want)
		}
	})
}

func TestErrorNamesHolders(t *testing.T) {
	p := New(Readers, 12)
	if err := errors.Join(p.Take(till, 7), p.Take(blog, 5), p.Take(shop, 4), p.Take(ann, 4)); err != nil {
		t.Fatal(err)
	}
	for u, holders := range map[User]string{
		ann:  "till holds 7, blog holds 5, ann holds 4, other users hold 4",
		shop: "till holds 7, shop holds 4, other users hold 9",
		blog: "blog holds 5, other users hold 15",
	} {
		want := "all 12 concurrent reads of this node are in use (sql.max_readers): " + holders + " (pool readers)"
		if err := p.Take(u, 1); fmt.Sprint(err) != want {
			t.Errorf("%s reads %q, want %q", u.Name(), err, want)
		}
	}
}

var seed = flag.Uint64("seed", 1, "the seed of TestWaitsThatEnd")

// Callers that give up at any moment, also while they are served, lose no unit.
func TestWaitsThatEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, random := New(Trials, 2), rand.New(rand.NewPCG(*seed, 0))
		var callers sync.WaitGroup
		for i := range 200 {
			u, wait := NewUser(fmt.Sprint(i%10), ""), time.Duration(random.IntN(30))*time.Second
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), wait)
				defer cancel()
				if err := p.Wait(ctx, u); err != nil {
					if !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("the error is %v", err)
					}
					return
				}
				if used := p.Used(); used > 6 {
					t.Errorf("%d trials run", used)
				}
				time.Sleep(time.Second)
				p.Free(u, 1)
			})
		}
		callers.Wait()
		if p.Used() != 0 || len(p.held) != 0 || len(p.queues) != 0 {
			t.Errorf("%d units, %d holders and %d queues are left", p.Used(), len(p.held), len(p.queues))
		}
	})
}

// Spare units come only from the size, and their return serves a waiter.
func TestSpareUnits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Turns, 1)
		if !p.TakeSpare() || p.TakeSpare() {
			t.Error("a pool of one unit has not exactly one spare")
		}
		time.AfterFunc(time.Second, p.FreeSpare)
		p.Await(shop)
	})
}
