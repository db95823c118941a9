package rowlock

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

var seed = flag.Uint64("seed", 1, "the seed of TestLocksMakeProgress")

const (
	readN  = "select n from pot where id = %d"
	writeN = "update pot set n = 5 where id = %d"
)

// contest runs transactions at the locks of a database.
type contest struct {
	Manager
	t *testing.T
}

// player is a transaction, which is busy unless quiet is set.
type player struct {
	Owner
	contest *contest
	quiet   time.Time
}

func (c *contest) begin() *player {
	p := &player{contest: c}
	p.IdleSince = func() (time.Time, bool) { return p.quiet, !p.quiet.IsZero() }
	return p
}

// teach commits a transaction that uses a row which no test uses.
func (c *contest) teach(texts ...string) {
	p := c.begin()
	for _, text := range texts {
		p.passes(text, -1)
	}
	p.commit()
}

func labelOfText(text string, row int) (label, string) {
	text = fmt.Sprintf(text, row)
	return labelOf(&sqlpb.Statement{Sql: text}), text
}

func (p *player) request(text string, row int) (mustWait bool) {
	l, text := labelOfText(text, row)
	return p.contest.enqueue(&p.Owner, &l, text)
}

func (p *player) expect(text string, row int, waits bool) *player {
	p.contest.t.Helper()
	if got := p.request(text, row); got != waits {
		p.contest.t.Fatalf("%s waits: %t", fmt.Sprintf(text, row), got)
	}
	return p
}

func (p *player) passes(text string, row int) *player {
	p.contest.t.Helper()
	return p.expect(text, row, false)
}

func (p *player) waits(text string, row int) *player {
	p.contest.t.Helper()
	return p.expect(text, row, true)
}

func (p *player) isWaiting() bool { return p.awaited.Load() != nil }

func (p *player) commit() { p.contest.Unlock(&p.Owner) }

// The second statement waits for the transaction of the first, after each of taught has committed.
func TestWhoWaits(t *testing.T) {
	const (
		readM  = "select m from pot where id = %d"
		addN   = "update pot set n = n + 1 where id = %d"
		takeN  = "update pot set n = n + 1 where id = %d returning n"
		remove = "delete from pot where id = %d"
		insert = "insert into pot values(%d)"
	)
	for _, test := range []struct {
		name          string
		taught        [][]string
		first, second string
		waits         bool
	}{
		{"a new read", nil, readN, readN, true},
		{"a new write", nil, addN, addN, true},
		{"pure reads", [][]string{{readN}}, readN, readN, false},
		{"a write after a pure read", [][]string{{readN}}, readN, writeN, false},
		{"reads for update", [][]string{{readN}, {readN, writeN}}, readN, readN, true},
		{"a write after a read for update", [][]string{{readN, writeN}, {addN}}, readN, addN, true},
		{"a read for update after a write", [][]string{{readN, writeN}, {addN}}, addN, readN, true},
		{"a write of another column", [][]string{{readN, writeN}}, readN, "update pot set m = n where id = %d", false},
		{"a read before the write of another column", [][]string{{readM, writeN}}, readM, readM, false},
		{"a read before the write of another table", [][]string{{readN, "delete from pan where %d"}}, readN, readN, false},
		{"a read before an insert", [][]string{{readN, insert}}, readN, readN, true},
		{"increments", [][]string{{addN}}, addN, addN, false},
		{"increments that return their value", [][]string{{takeN}}, takeN, takeN, true},
		{"increments before a read", [][]string{{addN, readN}}, addN, addN, true},
		{"deletions", [][]string{{remove}}, remove, remove, true},
		{"an insert after a read of the table", nil, "select %d, * from pot", insert, false},
		{"inserts before a read", [][]string{{insert, readN}}, insert, insert, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := &contest{t: t}
			for _, texts := range test.taught {
				c.teach(texts...)
			}
			first := c.begin().passes(test.first, 1)
			other := c.begin().passes(test.second, 2)
			second := c.begin().expect(test.second, 1, test.waits)
			for _, p := range []*player{first, other} {
				c.Unlock(&p.Owner)
			}
			if second.isWaiting() {
				t.Error("it waits for a transaction that has ended")
			}
		})
	}
}

func TestConflictMakesTextLock(t *testing.T) {
	const insert = "insert or ignore into pan values(%d)"
	c := &contest{t: t}
	c.teach(readN)
	c.teach(writeN, insert)
	for _, text := range []string{readN, insert} {
		l, _ := labelOfText(text, 0)
		c.NoteConflict(l.Label)
	}
	c.begin().passes(readN, 1).passes(insert, 1)
	c.begin().passes(readN, 1).waits(insert, 2)
	c.begin().waits("insert into pan values(%d)", 3)
	c.begin().waits(writeN, 1)
	c.begin().waits(readN, 1) // readers do not starve the writer
}

func TestDeadlockContinues(t *testing.T) {
	c := &contest{t: t}
	c.teach(readN, writeN)
	a, b, last := c.begin().passes(readN, 0), c.begin().passes(readN, 1), c.begin().passes(readN, 2)
	newcomer := c.begin().passes("insert into pan values(%d)", 1).waits(readN, 2)
	a.waits(readN, 1)
	b.waits(readN, 2)
	last.passes(writeN, 2).passes(readN, 0).commit()
	if b.isWaiting() || !newcomer.isWaiting() {
		t.Error("the waiter for which another one waits is not the next")
	}
}

func TestOnlyIdleTransactionLosesLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &contest{t: t}
		holder := c.begin().passes(readN, 1)
		first, second, third := c.begin().waits(readN, 1), c.begin().waits(readN, 1), c.begin().waits(readN, 1)
		await := func(p *player, want time.Duration) {
			t.Helper()
			began := time.Now()
			c.wait(t.Context(), &p.Owner, began.Add(maxWait))
			if took := time.Since(began); took != want || p.isWaiting() {
				t.Errorf("the wait took %v, want %v", took, want)
			}
		}
		await(third, maxWait)
		third.passes(writeN, 1).commit()
		holder.quiet = time.Now().Add(-lease / 5)
		await(first, lease*4/5)
		if holder.commit(); !second.isWaiting() {
			t.Error("the end of a transaction has passed on a request that it had lost")
		}
	})
}

func TestReadersOfCommonRowOverlap(t *testing.T) {
	for _, writes := range []bool{false, true} {
		c := &contest{t: t}
		c.teach(readN, writeN)
		var players []*player
		for i := range 2 * commonAfter {
			players = append(players, c.begin().expect(readN, 1, i > 0))
		}
		for _, p := range players[:commonAfter] {
			if writes {
				p.passes(writeN, 1)
			}
			p.commit()
		}
		if last := players[len(players)-1]; last.isWaiting() != writes {
			t.Errorf("if the transactions write (%t), the last one waits: %t", writes, last.isWaiting())
		}
		if writes {
			continue
		}
		writer := c.begin().passes(readN, 1).waits(writeN, 1)
		for _, p := range players[commonAfter:] {
			p.commit()
		}
		holder := c.begin().waits(readN, 1)
		writer.commit()
		c.begin().waits(readN, 1)
		holder.commit()
	}
}

// Whatever transactions request, one of them can continue, and nothing remains after their end.
func TestLocksMakeProgress(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 0))
	texts := []string{
		readN, writeN, "select * from pot where id = %d", "update pot set m = 1 where id = %d returning n",
		"delete from pot where id = %d", "insert into pot values(%d)", "select m from pot where id = %d",
	}
	for range 50 {
		c, players := &contest{t: t}, make([]*player, 2+random.IntN(8))
		for i := range players {
			players[i] = c.begin()
		}
		for range 400 {
			var free []int
			for i, p := range players {
				if x := p.awaited.Load(); x == nil {
					free = append(free, i)
				} else if x.blocker(x.ahead()) == nil {
					t.Fatal("a transaction waits for nobody")
				} else if c.searches++; c.leadsTo(x, x.owner) {
					t.Fatal("a transaction waits for itself")
				}
			}
			if len(free) == 0 {
				t.Fatal("all transactions wait")
			}
			switch i, anyone := free[random.IntN(len(free))], random.IntN(len(players)); random.IntN(12) {
			case 0, 1:
				players[i].commit()
				players[i] = c.begin()
			case 2:
				c.Unlock(&players[anyone].Owner)
				players[anyone] = c.begin()
			default:
				players[i].request(texts[random.IntN(len(texts))], random.IntN(4))
			}
		}
		for _, p := range players {
			c.Unlock(&p.Owner)
		}
		for _, g := range c.byRows {
			if len(g.held)+len(g.queue) > 0 || g.needless == 0 {
				t.Fatalf("the lock %+v remains", g)
			}
		}
	}
}

// A single insert that waits for the write lock precedes a transaction whose keys follow the commits, and no other.
func TestSingleInsertTakesItsTurn(t *testing.T) {
	const insert = "insert into pot values(%d)"
	c := &contest{t: t}
	single, ordered := c.begin(), c.begin()
	ordered.OrdersIDs = true
	l, text := labelOfText(insert, 1)
	if c.enqueueWrite(&single.Owner, l, text) {
		t.Fatal("the first insert waits")
	}
	c.begin().passes(insert, 2).commit()
	ordered.waits(insert, 3)
	single.commit()
	if ordered.isWaiting() {
		t.Error("the transaction still waits")
	}
}
