package whole

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

const (
	// recordTables is the number of tables whose lists grow by upserts. All clients use the first sharedLists
	// lists, and each has as many of its own.
	recordTables, sharedLists = 3, 5
	// longTransaction is the number of statements of a long transaction.
	longTransaction = 50
)

// upsertClauses are those with which an ORM inserts rows that have no id yet.
var upsertClauses = [...]string{"on conflict (id) do update set value = excluded.value", "on conflict (id) do nothing"}

// mixture runs transactions of all kinds on lists, and counts them.
type mixture struct {
	*Cluster
	mu sync.Mutex // guards the fields below
	// committed counts the commits by their beginning. "long" counts the long ones that did not ask for the lock.
	committed map[string]int
	conflicts int
	// ids contains the id that the upsert of each committed value has returned.
	ids map[int64]int64
}

// step returns a read of a list, or an append to it. Of five lists, two have the forms of listForms.
func (m *mixture) step(r *request, list int) listStep {
	appends, table := r.random.IntN(2) == 0, list%sharedLists
	switch {
	case table >= recordTables && appends:
		return r.ledger.listAppend(list)
	case table >= recordTables:
		return listRead(list)
	}
	s := listStep{Operation: history.Operation{Kind: history.Read, Key: strconv.Itoa(list)}}
	rows := fmt.Sprintf("from record%d where list = %d", table, list)
	s.sql = "select group_concat(value) from (select value " + rows + " order by place)"
	if appends {
		s.Kind, s.Value, s.rows = history.Append, r.ledger.newValue(), new([][]any)
		s.sql = fmt.Sprintf("insert into record%d(list, value, place) values(%d, %d, (select count(*) %s)) "+
			"%s returning id", table, list, s.Value, rows, upsertClauses[r.random.IntN(len(upsertClauses))])
	}
	return s
}

// transact runs a single statement, a short transaction or a long one. A long one uses mostly the lists of its client,
// so that it can commit.
func (m *mixture) transact(ctx context.Context, r *request, client int) {
	begin := []string{"", "begin exclusive", concurrent, "begin", "begin immediate"}[r.random.IntN(5)]
	count := []int{2, 3, 4, longTransaction}[r.random.IntN(4)]
	if begin == "" {
		count = 1
	}
	var steps []listStep
	for range count {
		list := r.random.IntN(sharedLists)
		if r.random.IntN(count) >= 3 {
			list += sharedLists * (1 + client)
		}
		steps = append(steps, m.step(r, list))
	}
	t := &history.Transaction{Client: r.name, Begin: m.History.now()}
	var err error
	if begin == "" {
		err = r.endList(t, r.listRequest(ctx, t, steps))
	} else {
		err = r.endList(t, r.listTransactionWith(ctx, t, begin, steps))
	}
	r.judge(r, err)
	m.count(t, begin, steps, err)
}

// count counts a transaction that has ended.
func (m *mixture) count(t *history.Transaction, begin string, steps []listStep, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if isConflict(err) {
		m.conflicts++
	}
	if t.Outcome != history.Committed {
		return
	}
	m.committed[begin]++
	if len(steps) == longTransaction && begin != "begin exclusive" {
		m.committed["long"]++
	}
	for _, s := range steps {
		if s.rows != nil {
			m.ids[s.Value] = (*s.rows)[0][0].(int64)
		}
	}
}

// hasEnough reports whether there were so many commits of each kind.
func (m *mixture) hasEnough(commits int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, kind := range []string{"", "begin exclusive", concurrent, "begin", "begin immediate", "long"} {
		if m.committed[kind] < commits {
			return false
		}
	}
	return true
}

// checkEnd adds a read of all lists to the history, and compares the ids of the upserts with the stored ones.
func (m *mixture) checkEnd(clients int) {
	client := m.Admin()
	r := &request{Client: client, kind: kindLists, name: "end", begun: time.Now(), random: generator(0, "end")}
	var reads []listStep
	for list := 0; list < sharedLists*(1+clients); {
		if s := m.step(r, list); s.Kind == history.Read {
			reads, list = append(reads, s), list+1
		}
	}
	t := &history.Transaction{Client: r.name, Begin: m.History.now()}
	m.must(r.endList(t, r.listRequest(m.Context(), t, reads)))
	stored := make(map[int64]int64)
	for table := range recordTables {
		rows, err := client.Query(fmt.Sprintf("select value, id from record%d", table))
		m.must(err)
		for _, row := range rows {
			stored[row[0].(int64)] = row[1].(int64)
		}
	}
	for value, id := range m.ids {
		if stored[value] != id {
			m.Errorf("the upsert of %d has returned the id %d, but its row has %d", value, id, stored[value])
		}
	}
}

// TestMixture proves that single writes and exclusive and concurrent transactions are strictly serializable together,
// with upserts and long transactions, under always-concurrent and while the leader fails.
func TestMixture(t *testing.T) {
	t.Parallel()
	const clients = 6
	Run(t, Options{Seed: *firstSeed, Configure: keepPower}, func(c *Cluster) {
		for table := range recordTables {
			c.Leader().Exec(fmt.Sprintf("create table record%d(id integer primary key, list, value, place);"+
				"create index record%[1]d_place on record%[1]d(list, place)", table))
		}
		c.setTransactions("always-concurrent")
		m := &mixture{Cluster: c, committed: make(map[string]int), ids: make(map[int64]int64)}
		configs := []driver.Config{{}, standIn, {Level: driver.LevelStrong}}
		var users [clients]*Client
		for i := range users {
			users[i] = c.ClientWith(configs[i%len(configs)], 1+i/2, 1+(1+i/2)%3)
		}
		stop := c.Crowd(clients, func(number int, _ *Client) {
			ctx, cancel := context.WithTimeout(c.Context(), patience)
			defer cancel()
			client := users[number]
			client.requests++
			name := fmt.Sprintf("%s_%d", client.name, client.requests)
			r := &request{Client: client, kind: kindLists, name: name, begun: time.Now(),
				random: generator(*firstSeed, name)}
			m.transact(ctx, r, number)
		})
		commits := sized(4, 30)
		c.Eventually("transactions of each kind", func() bool { return m.hasEnough(commits) })
		leader := c.Leader()
		leader.Kill()
		leader.Start()
		c.Eventually("transactions after the failover", func() bool { return m.hasEnough(2 * commits) })
		stop()
		m.checkEnd(clients)
		t.Logf("commits: %v; conflicts: %d", m.committed, m.conflicts)
	})
}
