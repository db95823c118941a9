package whole

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

const (
	// changesNoRow is a statement whose result is never provisional.
	changesNoRow = "delete from account where 0"
	// lease is the time for which a writer waits for an idle concurrent transaction that has used its rows.
	lease = 500 * time.Millisecond
)

// TestConflicts proves that a concurrent transaction fails with a conflict if and only if another writer has changed one of its
// results, at its next statement with a final result and at its commit.
func TestConflicts(t *testing.T) {
	t.Parallel()
	const reset = `drop table if exists account; drop table if exists note;
		create table account(id integer primary key, balance); insert into account values(1, 10), (2, 10);
		create table note(id integer primary key, name unique)`
	tests := []struct {
		name string
		// own contains the statements of the transaction, before the statement of another client.
		own      []string
		other    string
		conflict bool
	}{
		{"write skew", []string{"select sum(balance) from account", "update account set balance = -10 where id = 1"},
			"update account set balance = -10 where id = 2", true},
		{"lost update", []string{"select balance from account where id = 1", "update account set balance = 11 where id = 1"},
			"update account set balance = 11 where id = 1", true},
		{"phantom", []string{"select id from account where balance > 10", "insert into note(name) values('none')"}, "insert into account values(3, 20)", true},
		{"returned row", []string{"update account set balance = balance + 1 where id = 1 returning balance"}, "update account set balance = 0", true},
		{"type of a value", []string{"insert into note values(1, 1)", "select balance from account where id = 1"}, "update account set balance = 10.0", true},
		{"changed rows", []string{"update account set balance = balance + 1"}, "delete from account where id = 2", true},
		{"last rowid", []string{"insert into note(name) select 'own'"}, "insert into note values(7, 'other')", true},
		{"a key is taken", []string{"insert into note values(1, 'same')"}, "insert into note values(2, 'same')", true},
		{"a reserved id is taken", []string{"insert into note(name) values('own')"}, "insert into note values(1, 'other')", true},
		{"columns", []string{"select * from note", "delete from account"}, "alter table note add column more", true},
		{"dropped table", []string{"insert into note values(1, 1)"}, "drop table note", true},
		{"increments", []string{"update account set balance = balance + 1 where id = 1"}, "update account set balance = balance + 5", false},
		{"another row", []string{"select balance from account where id = 1", "delete from account where id = 1"}, "delete from account where id = 2", false},
		{"reserved ids", []string{"insert into note(name) values('own') returning id"}, "begin concurrent; insert into note(name) values('other')", false},
		{"random numbers", []string{"insert into note values(1, random()) returning name", "select random()"},
			"delete from account", false},
	}
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		other := c.Client()
		for next, n := range map[string]*Node{changesNoRow: c.Follower(), "commit": c.Leader()} {
			client := c.Client(n.number)
			for _, test := range tests {
				c.must(other.Exec(reset))
				for _, text := range append([]string{concurrent}, test.own...) {
					c.must(client.Exec(text))
				}
				begun := time.Now()
				if c.must(other.Exec(test.other)); other.conn.Transaction() == driver.TxOpen {
					c.must(other.Exec("commit"))
				}
				if time.Since(begun) > lease+promptly {
					c.Errorf("%s: the other writer has waited for %v", test.name, time.Since(begun))
				}
				if err := client.Exec(next); isConflict(err) != test.conflict || err != nil && !test.conflict {
					c.Errorf("%s at %v: %s returns %v, want a conflict: %t", test.name, n, next, err, test.conflict)
				}
				if client.conn.Transaction() != driver.TxNone {
					c.must(client.Exec("rollback"))
				}
			}
		}
	})
}

// TestLongTransactionKeepsTheLock proves that a concurrent transaction cannot conflict after many statements or a change of the schema.
func TestLongTransactionKeepsTheLock(t *testing.T) {
	t.Parallel()
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		client, other := c.Client(), c.Client()
		for _, long := range []string{strings.Repeat("select 1;", 512), "create table fresh(a)"} {
			for _, text := range []string{concurrent, "select count(*) from t", long} {
				c.must(client.Exec(text))
			}
			written := make(chan error, 1)
			go func() { written <- other.Do(kindSingle, patience) }()
			if time.Sleep(held); len(written) > 0 {
				c.Errorf("another client writes after %q", long)
			}
			c.must(errors.Join(client.Exec(insert("long")), client.Exec("commit"), <-written))
		}
	})
}

// TestChildrenHaveTheirParents proves that the ID that a concurrent transaction has received is that of its own row, and that no
// insert, upsert or REPLACE of another client overwrites an acknowledged row.
func TestChildrenHaveTheirParents(t *testing.T) {
	t.Parallel()
	tables := []string{"keyed", "counted", "hidden", "replacing"}
	inserts := []string{
		"insert into %s(name) values('%s')", "insert into %s(name) values('%s')", "insert or replace into %s(name) values('%s')",
		"insert into %s(name) values('%s') on conflict do update set name = excluded.name", "insert into %s(name) select '%s'",
		"insert into %s(name) values('%s') on conflict (rowid) do update set name = excluded.name",
	}
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Exec(`create table keyed(id integer primary key, name); create table counted(id integer primary key autoincrement, name);
			create table hidden(name); create table replacing(id integer primary key on conflict replace, name);
			create table child(family, parent, name)`))
		c.Network.Place(apart/5, 0)
		var mu sync.Mutex
		parents, children, conflicts := make(map[string]string), 0, 0
		stop := c.Crowd(10, func(number int, client *Client) {
			client.requests++
			name := fmt.Sprint(client.name, "_", client.requests)
			random := generator(0, name)
			table := tables[random.IntN(len(tables))]
			begin := []string{concurrent, concurrent, concurrent, pipelined, ""}[number%5]
			id, err := client.family(c.Context(), begin, fmt.Sprintf(inserts[random.IntN(len(inserts))], table, name), table, name)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case isConflict(err) && begin == concurrent:
				conflicts++
			case err != nil:
				c.Errorf("%s in %q: %v", name, begin, err)
			default:
				if parents[name] = fmt.Sprint(table, id); begin != "" {
					children += 2
				}
			}
		})
		time.Sleep(15 * apart)
		stop()
		stored := make(map[string]string)
		for _, table := range tables {
			rows, err := admin.Query("select name, rowid from " + table)
			c.must(err)
			for _, row := range rows {
				stored[row[0].(string)] = fmt.Sprint(table, row[1])
			}
		}
		for name, want := range parents {
			if stored[name] != want {
				c.Errorf("the parent %s is %q, but was acknowledged as %q", name, stored[name], want)
			}
		}
		rows, err := admin.Query("select name, family || parent from child")
		c.must(err)
		for _, row := range rows {
			if name := row[0].(string); stored[name] != row[1] {
				c.Errorf("the child of %s, which is %q, belongs to %q", name, stored[name], row[1])
			}
		}
		if len(stored) != len(parents) || len(rows) != children || conflicts == 0 {
			c.Errorf("%d parents and %d children are stored, want %d and %d; %d conflicts", len(stored), len(rows), len(parents), children, conflicts)
		}
	})
}

// family inserts a parent and two children: one by last_insert_rowid(), and one by the ID that the client has received. Without
// begin it inserts only the parent. It returns the ID of the parent.
func (c *Client) family(ctx context.Context, begin, parent, table, name string) (id int64, err error) {
	if begin != "" {
		if err := c.Exec(begin); err != nil {
			return 0, err
		}
	}
	results, err := c.execute(ctx, driver.Request{SQL: parent})
	if err == nil {
		id = results[0].done.LastInsertID
	}
	if begin == "" {
		return id, err
	}
	for _, reference := range []string{"last_insert_rowid()", fmt.Sprint(id)} {
		if err == nil {
			err = c.Exec(fmt.Sprintf("insert into child values('%s', %s, '%s')", table, reference, name))
		}
	}
	if err != nil {
		return 0, errors.Join(err, c.conn.Rollback(ctx))
	}
	return id, c.conn.Commit(ctx)
}

// TestHotRow proves that RunTx ends for every client if all of them read and change one row, and that no update is lost.
// Their conditions differ, so they do not take turns.
func TestHotRow(t *testing.T) {
	t.Parallel()
	const clients, each = 16, 5
	Run(t, Options{Configure: keepPower}, func(c *Cluster) {
		admin := c.Admin()
		c.must(admin.Exec("create table hot(n); insert into hot values(0)"))
		var group sync.WaitGroup
		var calls atomic.Int64
		for i := range clients {
			pool := sql.OpenDB(c.ClientWith(driver.Config{TxLock: driver.TxLockConcurrent}).connector)
			group.Go(func() {
				defer pool.Close()
				for range each {
					attempts := 0
					err := driver.RunTx(c.Context(), pool, nil, func(tx *sql.Tx) error {
						attempts++
						calls.Add(1)
						var n int
						if err := tx.QueryRow("select n from hot where ? >= 0", i).Scan(&n); err != nil {
							return err
						}
						time.Sleep(time.Millisecond)
						_, err := tx.Exec("update hot set n = ?", n+1)
						return err
					})
					if err != nil || attempts > 3 {
						c.Errorf("RunTx returns %v after %d attempts, want success at the third one", err, attempts)
					}
				}
			})
		}
		group.Wait()
		if got, err := admin.outcome("select n from hot"); got != fmt.Sprint(clients*each) || calls.Load() == clients*each {
			c.Errorf("%d transactions in %d attempts have counted to %s, %v", clients*each, calls.Load(), got, err)
		}
	})
}
