package rehearsal

import (
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/db/sqlite"
)

func TestCacheLoans(t *testing.T) {
	const usual, lent = 1 << 20, 8 << 20
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	budget := memory.New(128 << 20)
	lender := NewCacheLender(budget, lent)
	// borrow returns a function that ends the loan, and checks the size of the cache before and after that.
	borrow := func(want int64) (end func()) {
		t.Helper()
		conn, err := sqlite.Open(filepath.Join(t.TempDir(), "db"), sqlite.Options{Create: true, CacheBytes: usual})
		check(err)
		has := func(want int64) {
			t.Helper()
			if got, err := model.QueryInt(conn, "PRAGMA cache_size"); err != nil || -got<<10 != want {
				t.Errorf("the cache has %d KiB (%v), want %d", -got, err, want>>10)
			}
		}
		giveBack, err := lender.lend(conn, usual)
		check(err)
		has(want)
		return func() {
			check(giveBack(true))
			has(usual)
			check(conn.Close())
		}
	}
	first, second := borrow(lent), borrow(lent)
	borrow(usual)()
	first()
	borrow(lent)()
	second()
	if !budget.Requests.Take(budget.Room() - roomPerLoan*lent + 1) {
		t.Fatal("the budget has no room")
	}
	borrow(usual)()
}
