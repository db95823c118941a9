package store

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// contentionPeriod is the least time over which waits are added up. A period continues until it has leastJudged
	// transactions, and gives no advice if that takes adviceTime.
	contentionPeriod = 10 * time.Second
	leastJudged      = 100
	// adviceTime is how long advice is shown after its period, and adviceInterval the least time between two in the log.
	adviceTime     = 10 * time.Minute
	adviceInterval = time.Hour
)

// contention finds out whether the exclusive transactions of a database spend most of their time waiting for the lock.
type contention struct {
	mu sync.Mutex
	// began is the beginning of the period. count transactions have ended in it, and delayed of them have mostly waited.
	began          time.Time
	count, delayed int
	waited, total  time.Duration
	// readers is the number of those that have written nothing.
	readers int
	// advice is that of the last period, which has ended at began, or empty.
	advice string
	logged time.Time
}

// add counts a transaction. It returns advice that is due for the log, or an empty text.
func (c *contention) add(database string, isAlwaysConcurrent, wrote bool, waited, total time.Duration) (due string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if age := now.Sub(c.began); age >= contentionPeriod && c.count >= leastJudged || age >= adviceTime {
		c.advice = ""
		// A few long waits, such as those for a migration, say nothing about the kind of the transactions.
		if 2*c.waited > c.total && 2*c.delayed > c.count && age < adviceTime {
			c.advice = fmt.Sprintf("exclusive transactions in the database %s spend %d %% of their time waiting for "+
				"the write lock: %s", database, 100*c.waited/c.total, contentionRemedy(database, isAlwaysConcurrent))
			if 2*c.readers > c.count {
				c.advice += "; most of them write nothing, and would need no lock if they were ReadOnly"
			}
		}
		if c.advice != "" && now.Sub(c.logged) >= adviceInterval {
			due, c.logged = c.advice, now
		}
		c.began, c.count, c.delayed, c.readers, c.waited, c.total = now, 0, 0, 0, 0, 0
	}
	c.count, c.waited, c.total = c.count+1, c.waited+waited, c.total+total
	if 2*waited > total {
		c.delayed++
	}
	if !wrote {
		c.readers++
	}
	return due
}

// contentionRemedy returns how the transactions of a database can overlap.
func contentionRemedy(database string, isAlwaysConcurrent bool) string {
	if isAlwaysConcurrent {
		return "sql.transactions does not apply to BEGIN EXCLUSIVE, txlock=exclusive or lazy, and retries of RunTx"
	}
	return "with txlock=concurrent (BEGIN CONCURRENT), or after `rsqld set sql.transactions." + database +
		"=always-concurrent`, they overlap, but the application must retry conflicts"
}

// current returns the recent advice, or an empty text.
func (c *contention) current() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.began) >= adviceTime {
		return ""
	}
	return c.advice
}

// noteContention counts the transaction at the end of its commit.
func (t *Tx) noteContention() {
	if !t.isExclusive {
		return
	}
	st := t.store
	name, isAlwaysConcurrent := t.owner.Database().Name, st.engine.State().Limits.AlwaysConcurrent
	advice := st.contention.add(name, isAlwaysConcurrent, t.body.Writes(), t.queued, time.Since(t.holder.begun))
	if advice != "" {
		st.log.Info("transactions wait for each other", "node", st.self.Node, "advice", advice)
	}
}

// Advice returns how the applications of the databases could be faster. It describes no fault.
func (ss *Stores) Advice() (list []string) {
	for _, st := range ss.all() {
		if advice := st.contention.current(); advice != "" {
			list = append(list, advice)
		}
	}
	slices.Sort(list)
	return list
}
