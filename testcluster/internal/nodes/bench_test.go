package nodes_test

import (
	"context"
	"database/sql"
	"runtime"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// BenchmarkLocalRead measures a read of one row by its primary key with LevelLocal through database/sql in the node's
// process.
func BenchmarkLocalRead(b *testing.B) { readByKey(b, sql.OpenDB(openNode(b, b.TempDir()).Connector())) }

// BenchmarkLocalReads measures the same on all cores in parallel.
func BenchmarkLocalReads(b *testing.B) {
	pool := sql.OpenDB(openNode(b, b.TempDir()).Connector())
	defer pool.Close()
	pool.SetMaxIdleConns(runtime.GOMAXPROCS(0))
	statement := byKey(b, pool)
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		ctx := driver.WithLevel(context.Background(), driver.LevelLocal)
		for p.Next() {
			var v string
			if err := statement.QueryRowContext(ctx, 2).Scan(&v); err != nil || v != "two" {
				b.Fatal(v, err)
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "reads/s")
}

// BenchmarkSocketRead measures the same through a network connection.
func BenchmarkSocketRead(b *testing.B) {
	dir := b.TempDir()
	n := openNode(b, dir)
	readByKey(b, sql.OpenDB(newConnector(b, n, driver.Config{Cred: credential(b, dir, identity.RoleAdmin)})))
}

// byKey creates a table and returns a statement that reads one row of it by its primary key.
func byKey(b *testing.B, pool *sql.DB) *sql.Stmt {
	if _, err := pool.Exec("create table t(k integer primary key, v text); insert into t values(1, 'one'), (2, 'two')"); err != nil {
		b.Fatal(err)
	}
	statement, err := pool.Prepare("select v from t where k = ?")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { statement.Close() })
	return statement
}

func readByKey(b *testing.B, pool *sql.DB) {
	defer pool.Close()
	statement := byKey(b, pool)
	ctx := driver.WithLevel(b.Context(), driver.LevelLocal)
	b.ReportAllocs()
	for b.Loop() {
		var v string
		if err := statement.QueryRowContext(ctx, 2).Scan(&v); err != nil || v != "two" {
			b.Fatal(v, err)
		}
	}
}

// BenchmarkIdleSession measures the time to open a session, and the memory of both ends of an idle session in bytes.
func BenchmarkIdleSession(b *testing.B) {
	dir := b.TempDir()
	n := openNode(b, dir)
	reader := credential(b, dir, identity.RoleRead)
	before := measure()
	var sessions []*raw
	for b.Loop() {
		r := greetedAs(b, n, reader, good)
		if sessions = append(sessions, r); len(sessions) == 1000 {
			b.StopTimer()
			b.ReportMetric(float64(measure().bytes-before.bytes)/float64(len(sessions)), "B/session")
			for _, r := range sessions {
				r.Close()
			}
			sessions = nil
			b.StartTimer()
		}
	}
}
