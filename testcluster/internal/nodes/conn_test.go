package nodes_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// credential creates a credential for a role with the authority of the founder's directory dir.
func credential(t testing.TB, dir string, role identity.Role) *identity.Credential {
	t.Helper()
	id, err := identity.Load(filepath.Join(dir, "tls"))
	if err != nil {
		t.Fatal(err)
	}
	authority, err := id.LoadAuthority(filepath.Join(dir, "tls"))
	if err != nil {
		t.Fatal(err)
	}
	made, err := authority.NewCredential("tester", role)
	if err != nil {
		t.Fatal(err)
	}
	return made
}

// open opens a session of the first administrator.
func open(t testing.TB, n node, dir string) *driver.Conn {
	t.Helper()
	return openAs(t, n, driver.Config{Credential: filepath.Join(dir, "admin.pem")})
}

// openRole opens a session with a new credential for a role.
func openRole(t testing.TB, n node, dir string, role identity.Role) *driver.Conn {
	t.Helper()
	return openAs(t, n, driver.Config{Cred: credential(t, dir, role)})
}

// newConnector returns a Connector that the test closes at its end. By default it connects to n.
func newConnector(t testing.TB, n node, config driver.Config) *driver.Connector {
	t.Helper()
	if config.Addresses == nil {
		config.Addresses = []string{n.Address()}
	}
	if m, simulated := n.(*member); simulated {
		return m.cluster.Connector(config)
	}
	connector, err := driver.NewConnector(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connector.Close() })
	return connector
}

// connect opens a session that the node may refuse.
func connect(t testing.TB, n node, config driver.Config) (*driver.Conn, error) {
	t.Helper()
	return newConnector(t, n, config).Open(t.Context())
}

// openAs opens a session with a new Connector.
func openAs(t testing.TB, n node, config driver.Config) *driver.Conn {
	t.Helper()
	conn, err := connect(t, n, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return conn
}

// run executes SQL and returns the rows of all statements, one line per row.
func run(t testing.TB, conn *driver.Conn, request driver.Request) (lines []string, err error) {
	t.Helper()
	results, err := conn.Execute(t.Context(), request)
	if err != nil {
		return nil, err
	}
	return drain(results)
}

// control executes a control verb and returns its rows, one line per row.
func control(t testing.TB, conn *driver.Conn, verb string, args ...string) ([]string, error) {
	t.Helper()
	results, err := conn.Control(t.Context(), verb, args...)
	if err != nil {
		return nil, err
	}
	return drain(results)
}

func drain(results *driver.Results) (lines []string, err error) {
	for results.NextResult() {
		for results.Next() {
			lines = append(lines, fmt.Sprint(results.Row()))
		}
	}
	if err := results.Err(); err != nil {
		return lines, err
	}
	return lines, results.Close()
}

func mustRun(t testing.TB, conn *driver.Conn, sql string, args ...any) []string {
	t.Helper()
	got, err := run(t, conn, driver.Request{SQL: sql, Args: args})
	if err != nil {
		t.Fatalf("%.100s: %v", sql, err)
	}
	return got
}

func mustControl(t testing.TB, conn *driver.Conn, verb string, args ...string) []string {
	t.Helper()
	rows, err := control(t, conn, verb, args...)
	if err != nil {
		t.Fatalf("%s %.100q: %v", verb, args, err)
	}
	return rows
}

// refuses executes a control verb and expects an error that contains says.
func refuses(t testing.TB, conn *driver.Conn, says, verb string, args ...string) {
	t.Helper()
	if _, err := control(t, conn, verb, args...); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%s %.100q returns %v, want %q", verb, args, err, says)
	}
}

// expectError executes a request and expects an error that contains says.
func expectError(t testing.TB, conn *driver.Conn, request driver.Request, says string) {
	t.Helper()
	if _, err := run(t, conn, request); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%+v returns %v, want %q", request, err, says)
	}
}

// expect executes a request and compares its rows.
func expect(t testing.TB, conn *driver.Conn, request driver.Request, want string) {
	t.Helper()
	if got, err := run(t, conn, request); err != nil || fmt.Sprint(got) != want {
		t.Errorf("%.100q answers %v, %v; want %s", request.SQL, got, err, want)
	}
}

func isDenied(err error) bool { return errors.Is(err, driver.ErrDenied) }
