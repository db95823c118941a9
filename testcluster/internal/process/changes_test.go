//go:build soak && !windows

package process

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

var changesCount = flag.Int("changes.count", 0, "number of changes that TestDrillChanges awaits; 0 selects 100,000")

// changesSchema has rows with integer, text and missing keys. Some of their changes are those of triggers and foreign keys.
var changesSchema = []string{
	"create table a(id integer primary key, v, s text unique)",
	"create table b(k text, n integer, v, s as (v || k), primary key(n, k)) without rowid",
	"create table c(v, w)",
	"create table d(id integer primary key, a references a on delete cascade on update cascade)",
	"create trigger log after update on a when new.v % 3 = 0 begin insert into c values(new.id, old.v); end",
	"create table done(x)",
}

// changesTexts are statements of random transactions. %d is a small number.
var changesTexts = []string{
	"insert or replace into a values(%[1]d, random() % 100, 's%[2]d')",
	"insert into a(v, s) values(%[1]d, 's%[2]d')",
	"update a set v = v + 1 where id %% 17 = %[2]d %% 17",
	"update or replace a set id = id + 1 where id = %[1]d",
	"delete from a where id %% 13 = %[1]d %% 13",
	"insert into b values('k%[1]d', %[2]d, randomblob(20)) on conflict do update set v = excluded.v, n = n + 1",
	"update or ignore b set k = 'k%[2]d' where n = %[1]d",
	"delete from c where rowid %% 7 = %[1]d %% 7",
	"insert into c select id, v from a where id %% 11 = %[2]d %% 11",
	"insert into d select null, id from a limit 5",
	"insert or fail into a values(%[1]d, 1, 's%[2]d'), (%[2]d, 2, 's%[1]d'), (%[1]d, 3, null)",
	"delete from d",
}

// changesWriter executes random transactions until ctx ends. It does not repeat those that fail.
func changesWriter(ctx context.Context, config driver.Config, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	text := func() string {
		return fmt.Sprintf(changesTexts[random.IntN(len(changesTexts))], random.IntN(200), random.IntN(200))
	}
	for ctx.Err() == nil {
		_ = harness.WithConn(ctx, config, func(c *driver.Conn) error {
			for ctx.Err() == nil {
				parts := []string{text(), text(), text()}
				switch random.IntN(8) {
				case 0:
					parts = []string{"begin", text(), "savepoint s", text(), "rollback to s", text(), "commit"}
				case 1:
					parts = []string{"begin", text(), text(), "rollback"}
				case 2:
					parts = parts[:1]
				}
				if parts[0] != "begin" {
					parts = []string{strings.Join(parts, "; ")}
				}
				for _, part := range parts {
					if _, err := harness.Query(ctx, c, "", part); err != nil && !errors.Is(err, driver.ErrConstraint) {
						return err // continue on another node
					}
				}
			}
			return nil
		})
	}
}

// replicaOfChanges is a copy of tables that changes are applied to. It counts the changes that do not fit.
type replicaOfChanges struct {
	database                               string
	rows                                   map[string][]any // by table and key
	last                                   uint64
	count, missing, duplicated, disordered int
}

// apply applies a change. Its row before the change must be that of the copy.
func (r *replicaOfChanges) apply(c driver.Change) {
	if c.Index < r.last {
		r.disordered++
	}
	r.last = c.Index
	if c.Before == nil && c.After == nil {
		return
	}
	r.count++
	key := func(row []any) string {
		text := c.Table
		for i, column := range c.Columns {
			if slices.Contains(c.Key, column) {
				text += fmt.Sprintf("|%v", row[i])
			}
		}
		return text
	}
	if c.Before != nil {
		if have := r.rows[key(c.Before)]; !reflect.DeepEqual(have, c.Before) {
			if c.After == nil && have == nil || reflect.DeepEqual(have, c.After) {
				r.duplicated++
			} else {
				r.missing++
			}
		}
		delete(r.rows, key(c.Before))
	}
	if c.After != nil {
		if have := r.rows[key(c.After)]; have != nil {
			r.duplicated++
		}
		r.rows[key(c.After)] = c.After
	}
}

// follow applies changes until one of table done, and connects again at another node after a random number of them.
func (r *replicaOfChanges) follow(ctx context.Context, nodes []*Process, from uint64, random *rand.Rand, applied func(int)) error {
	for visits := 0; ; visits++ {
		config := nodes[random.IntN(len(nodes))].In(r.database).Config()
		connector, err := driver.NewConnector(config)
		if err != nil {
			return err
		}
		left := 1 + random.IntN(3000)
		for change, err := range connector.Changes(ctx, from) {
			if err != nil {
				return errors.Join(err, connector.Close())
			}
			r.apply(change)
			if applied(r.count); change.Table == "done" {
				return connector.Close()
			}
			if left--; change.Last {
				if from = change.Index + 1; left <= 0 {
					break
				}
			}
		}
		connector.Close()
	}
}

// changedTables returns the rows of the tables of a database in the form of replicaOfChanges.rows.
func changedTables(t *testing.T, d Database) map[string][]any {
	t.Helper()
	rows := make(map[string][]any)
	for query, key := range map[string]func([]any) string{
		"select id, v, s from a":    func(r []any) string { return fmt.Sprintf("a|%v", r[0]) },
		"select k, n, v from b":     func(r []any) string { return fmt.Sprintf("b|%v|%v", r[0], r[1]) },
		"select rowid, v, w from c": func(r []any) string { return fmt.Sprintf("c|%v", r[0]) },
		"select id, a from d":       func(r []any) string { return fmt.Sprintf("d|%v", r[0]) },
		"select rowid, x from done": func(r []any) string { return fmt.Sprintf("done|%v", r[0]) },
	} {
		harness.Eventually(t, fmt.Sprint(d, " to return its rows"), func(ctx context.Context) error {
			found, err := d.local(ctx, query)
			for _, row := range found {
				rows[key(row)] = row
			}
			return err
		})
	}
	return rows
}

// nextChange returns an index from which the feed of a database has all later changes.
func nextChange(t *testing.T, d Database) (from uint64) {
	t.Helper()
	d.Value("select count(*) from sqlite_schema") // the node has applied all earlier entries
	harness.Must(t, harness.WithConn(t.Context(), d.Config(), func(c *driver.Conn) error {
		for change, err := range c.Changes(t.Context(), 0) {
			from = change.Index + 1
			return err
		}
		return nil
	}))
	return from
}

// TestDrillChanges proves that a reader that changes its node receives each change of random transactions in its database once
// and in order, while leaders are killed, and that a copy to which it applies them has the same rows. It takes all processors, so
// it does not run beside other drills.
func TestDrillChanges(t *testing.T) {
	nodes, target := Trio(t), cmp.Or(*changesCount, 100_000)
	databases := drillDatabases(t, nodes[0].Config())
	harness.Must(t, harness.Manage(t.Context(), nodes[0].Config(), "set", "changes.keep=1h"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour) // against a hang
	defer cancel()
	writing, stop := context.WithCancel(ctx)
	defer stop()
	var writers sync.WaitGroup
	var replicas []*replicaOfChanges
	received, followed := make(progress, len(databases)), make(chan error, len(databases))
	for i, database := range databases {
		from := nextChange(t, nodes[0].In(database))
		nodes[0].In(database).Exec(changesSchema...)
		r := &replicaOfChanges{database: database, rows: make(map[string][]any)}
		replicas = append(replicas, r)
		go func() {
			followed <- r.follow(ctx, nodes, from, rand.New(rand.NewPCG(2, uint64(i))), func(count int) { received[i].Store(int64(count)) })
		}()
	}
	for i := range max(4, 2*len(databases)) {
		config := nodes[0].In(databases[i/2%len(databases)]).Config()
		config.Addresses = []string{nodes[i%len(nodes)].Address, nodes[(i+1)%len(nodes)].Address}
		writers.Go(func() { changesWriter(writing, config, uint64(i)) })
	}
	await := func(count int) {
		harness.EventuallyWithin(t, 10*time.Minute, fmt.Sprintf("%d changes", count), func(context.Context) error {
			select {
			case err := <-followed:
				t.Fatalf("a reader ended: %v", err)
			default:
			}
			if have := int(received.total()); have < count {
				return fmt.Errorf("there are %d", have)
			}
			return nil
		})
	}
	const kills = 30
	for i := range kills {
		await((i + 1) * target / (kills + 1))
		leader := LeaderOf(t, nodes...)
		leader.Kill()
		leader.Start()
	}
	await(target)
	stop()
	writers.Wait()
	for _, database := range databases {
		nodes[0].In(database).Exec("insert into done values(1)")
		harness.Must(t, <-followed)
	}
	total := make(map[string]int)
	for _, r := range replicas {
		figures := map[string]int{"changes": r.count, "missing": r.missing, "duplicated": r.duplicated, "disordered": r.disordered, "rows": len(r.rows)}
		for _, p := range nodes {
			p.In(r.database).EventuallyValue(int64(1), "select count(*) from done")
			if reflect.DeepEqual(changedTables(t, p.In(r.database)), r.rows) {
				figures["equal_copies"]++
			}
		}
		// The databases have equal loads, so one with few changes was stuck.
		if r.missing+r.duplicated+r.disordered > 0 || figures["equal_copies"] < len(nodes) || r.count < target/len(databases)/10 {
			t.Errorf("%s:%s", r.database, counted(figures))
		}
		for name, n := range figures {
			total[name] += n
		}
	}
	verified(t, nodes...)
	report("changes kills=%d%s", kills, counted(total))
}
