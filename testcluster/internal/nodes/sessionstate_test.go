package nodes_test

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// pool returns a pool of sessions at a node.
func (c *cluster) pool(i int) *sql.DB {
	pool := sql.OpenDB(c.Connector(driver.Config{
		Addresses: []string{c.nodes[i].Address()}, Credential: filepath.Join(c.dir(0), "admin.pem"),
	}))
	c.Cleanup(func() { noError(c.T, pool.Close()) })
	return pool
}

// savepointTexts returns the texts of a transaction with valid statements about savepoints, in random groups.
func savepointTexts(random *rand.Rand) (texts []string) {
	var open, statements []string
	for i := range 30 {
		name := []string{"a", "b", "c"}[random.IntN(3)]
		at := len(open) - 1
		for at >= 0 && open[at] != name {
			at--
		}
		switch kind := random.IntN(5); {
		case kind == 0 && at >= 0:
			open, statements = open[:at], append(statements, "release "+strings.ToUpper(name))
		case kind == 1 && at >= 0:
			open, statements = open[:at+1], append(statements, "rollback\nto /* ; */ "+name)
		case kind <= 2:
			open, statements = append(open, name), append(statements, "SAVEPOINT "+name)
		default:
			statements = append(statements, fmt.Sprintf("insert into t values(%d)", i))
		}
	}
	for len(statements) > 0 {
		n := min(1+random.IntN(4), len(statements))
		texts, statements = append(texts, strings.Join(statements[:n], "; ")), statements[n:]
	}
	return slices.Concat([]string{"begin"}, texts, []string{[]string{"commit", "commit", "rollback"}[random.IntN(3)]})
}

// A pool of one session keeps its transaction and its savepoints like plain SQLite, however they are grouped into texts. A text
// that fails in between leaves nothing.
func TestSavepointsInTexts(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		plain, err := sql.Open("sqlite", ":memory:")
		noError(t, err)
		defer plain.Close()
		plain.SetMaxOpenConns(1)
		execAll(t, plain, "create table t(a)")
		mustRun(t, c.open(0), "create table t(a)")
		const content = "select coalesce(group_concat(a), '') from t"
		pools := []*sql.DB{c.pool(c.leader()), c.pool((c.leader() + 1) % 3)}
		for seed := range uint64(12) {
			pool, random := pools[seed%2], rand.New(rand.NewPCG(seed, 0))
			texts := savepointTexts(random)
			for i, text := range texts {
				execAll(t, plain, text)
				execAll(t, pool, text)
				if i < len(texts)-1 {
					if _, err := pool.Exec("insert into t values(-1); savepoint a; select nope"); err == nil {
						t.Fatal("the text does not fail")
					}
				}
				var want string
				noError(t, plain.QueryRow(content).Scan(&want))
				if expectValue(t, pool, content, want); t.Failed() {
					t.Fatalf("seed %d, after %q", seed, text)
				}
			}
		}
	})
}

// A read-only transaction with sql.LevelLinearizable sees what another client has just written.
func TestLinearizableIsolation(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		writer := c.pool(c.leader())
		execAll(t, writer, "create table t(a)")
		readers := []*sql.DB{c.pool((c.leader() + 1) % 3), c.pool((c.leader() + 2) % 3)}
		for i := range 20 {
			execAll(t, writer, "insert into t values(1)")
			tx, err := readers[i%2].BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelLinearizable, ReadOnly: true})
			noError(t, err)
			expectValue(t, tx, "select count(*) from t", fmt.Sprint(i+1))
			noError(t, tx.Commit())
		}
	})
}

// A transaction loses the lock after the idle limit, also if each writer waits only briefly, if it is a migration, and if its
// client does not read its rows.
func TestWaitingKeepsNoLock(t *testing.T) {
	t.Parallel()
	const large = "with recursive n(i) as (select 1 union all select i + 1 from n limit 20000) select zeroblob(1000) from n"
	for name, text := range map[string]string{"migration": "create index i on t(a)", "unread rows": large} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
				mustRun(t, c.open(0), "create table t(a)")
				holder, writer := c.raw(0), c.raw(0)
				holder.begin(&sqlpb.Begin{Immediate: true}).well(t, isOpen)
				holder.execute(&sqlpb.Execute{InTransaction: true}, text)
				began := time.Now()
				for seq := uint64(1); time.Since(began) < time.Minute; seq++ {
					if writer.execute(&sqlpb.Execute{Seq: seq, TimeoutMs: 2000}, "insert into t values(1)"); writer.answer().err == nil {
						break
					}
				}
				if took := time.Since(began); took < 5*time.Second || took > 6*time.Second {
					t.Errorf("a write succeeds after %v", took)
				}
			})
		})
	}
}

// A sql.Conn that is closed in a transaction loses only the transaction.
func TestClosedConnKeepsPragmas(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		pool := sql.OpenDB(c.Connector(driver.Config{}))
		defer pool.Close()
		pool.SetMaxOpenConns(1)
		conn, err := pool.Conn(t.Context())
		for _, text := range []string{"create table t(a)", "pragma foreign_keys=off", "begin", "insert into t values(1)"} {
			if err == nil {
				_, err = conn.ExecContext(t.Context(), text)
			}
		}
		var keys, rows int
		if err == nil {
			err = errors.Join(conn.Close(), pool.QueryRow("select *, (select count(*) from t) from pragma_foreign_keys").Scan(&keys, &rows))
		}
		if err != nil || keys != 0 || rows != 0 {
			t.Errorf("foreign_keys is %d, and the table has %d rows: %v", keys, rows, err)
		}
	})
}
