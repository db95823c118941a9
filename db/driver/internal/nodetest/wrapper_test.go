package nodetest

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// fullConn has the optional interfaces of database/sql/driver that the driver implements.
type fullConn interface {
	sqldriver.Conn
	sqldriver.ConnBeginTx
	sqldriver.ConnPrepareContext
	sqldriver.ExecerContext
	sqldriver.NamedValueChecker
	sqldriver.Pinger
	sqldriver.QueryerContext
	sqldriver.SessionResetter
	sqldriver.Validator
	Index() uint64
}

// hiders wraps a connection so that it lacks an interface. A field hides the method of the same name.
var hiders = map[string]func(fullConn) sqldriver.Conn{
	"nothing": func(c fullConn) sqldriver.Conn { return c },
	"all":     func(c fullConn) sqldriver.Conn { return struct{ sqldriver.Conn }{c} },
	"BeginTx": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			BeginTx bool
		}{fullConn: c}
	},
	"PrepareContext": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			PrepareContext bool
		}{fullConn: c}
	},
	"ExecContext": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			ExecContext bool
		}{fullConn: c}
	},
	"CheckNamedValue": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			CheckNamedValue bool
		}{fullConn: c}
	},
	"Ping": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			Ping bool
		}{fullConn: c}
	},
	"QueryContext": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			QueryContext bool
		}{fullConn: c}
	},
	"ResetSession": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			ResetSession bool
		}{fullConn: c}
	},
	"IsValid": func(c fullConn) sqldriver.Conn {
		return struct {
			fullConn
			IsValid bool
		}{fullConn: c}
	},
}

// wrapper opens each connection with Driver.Open, as logging libraries do.
type wrapper struct {
	dsn    string
	hide   func(fullConn) sqldriver.Conn
	opened []fullConn
}

func (w *wrapper) Driver() sqldriver.Driver { return new(driver.Driver) }

func (w *wrapper) Connect(context.Context) (sqldriver.Conn, error) {
	conn, err := w.Driver().Open(w.dsn)
	if err != nil {
		return nil, err
	}
	w.opened = append(w.opened, conn.(fullConn))
	return w.hide(conn.(fullConn)), nil
}

// listen starts a node, and returns its address and its credential file.
func listen(t *testing.T) (address, credential string) {
	dir := t.TempDir()
	node, err := db.Open(t.Context(), db.Config{Data: dir, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(func() { must(t, node.Close(context.Background())) })
	return node.Address(), filepath.Join(dir, "admin.pem")
}

func TestWrappedPool(t *testing.T) {
	address, credential := listen(t)
	for hidden, hide := range hiders {
		t.Run(hidden, func(t *testing.T) {
			w := &wrapper{dsn: address + "?cred=" + credential, hide: hide}
			pool := sql.OpenDB(w)
			defer pool.Close()
			check := func(after string, want int) {
				t.Helper()
				if n := number(t, pool, "select count(*) from t"); n != want {
					t.Errorf("%d rows after %s, want %d", n, after, want)
				}
			}
			pool.SetMaxOpenConns(1)
			execute(t, pool, "drop table if exists t")
			execute(t, pool, "create table t(a)")
			for _, text := range []string{
				"begin", "insert into t values (1)", "commit", "begin", "delete from t", "rollback",
				"savepoint s", "delete from t", "rollback to s", "release s",
			} {
				execute(t, pool, text)
			}
			check("transactions as texts", 1)
			must(t, driver.RunTx(t.Context(), pool, nil, func(tx *sql.Tx) error {
				_, err := tx.Exec("insert into t values (:a)", sql.Named("a", 2))
				return err
			}))
			check("RunTx", 2)
			const script = "begin; insert into t values (?); savepoint s; select abs(1 << 63); release s; commit"
			if _, err := pool.Exec(script, 3); err == nil {
				t.Error("an overflow causes no error")
			}
			check("a failed script", 2)
			if hidden == "IsValid" {
				_, err := pool.Exec(strings.Replace(script, "?", "3", 1))
				check(fmt.Sprint("a script without arguments, and ", err), 2)
			}

			conn, err := pool.Conn(t.Context())
			must(t, err)
			_, begun := conn.ExecContext(t.Context(), "begin")
			_, err = conn.ExecContext(t.Context(), "delete from t")
			must(t, errors.Join(begun, err, conn.Close()))
			if hidden == "all" { // the driver cannot notice the Close
				execute(t, pool, "rollback")
			}
			check("closing a connection in its transaction", 2)

			pool.SetMaxOpenConns(2)
			reader, err := pool.Conn(t.Context())
			must(t, err)
			execute(t, pool, "delete from t")
			must(t, reader.Close())
			pool.SetMaxIdleConns(0)
			later, err := pool.Conn(t.Context())
			must(t, errors.Join(err, later.Close()))
			if a, b, c := w.opened[0].Index(), w.opened[1].Index(), w.opened[2].Index(); a != b || c != b {
				t.Errorf("after a write at index %d, an open connection reads at %d, and a later one at %d", b, a, c)
			}
		})
	}
}

func TestOpenNoticesReplacedCredential(t *testing.T) {
	address, credential := listen(t)
	_, foreign := listen(t)
	file := filepath.Join(t.TempDir(), "app.pem")
	for _, source := range []string{credential, foreign, credential} {
		content, err := os.ReadFile(source)
		must(t, errors.Join(err, os.WriteFile(file, content, 0o600)))
		conn, err := new(driver.Driver).Open(address + "?cred=" + file)
		if err == nil {
			defer conn.Close()
		}
		if (err == nil) != (source == credential) {
			t.Errorf("opening with %s: %v", source, err)
		}
	}
}
