//go:build verify

package verify

import (
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// keyedTable has a row for each execution of a write with an idempotency key.
const keyedTable = "CREATE TABLE keyed(id INTEGER PRIMARY KEY AUTOINCREMENT)"

// writeKeyed sends the writes with the keys 1 to count, each of which inserts a row. Whether it is a first attempt or a
// retry, each must return its own number, and no other row may exist afterwards.
func (n *node) writeKeyed(t *testing.T, count int) {
	t.Helper()
	conn := n.connect(t)
	defer conn.Close()
	for key := int64(1); key <= int64(count); key++ {
		request := driver.Request{SQL: "INSERT INTO keyed DEFAULT VALUES RETURNING id", Key: fmt.Sprint(key)}
		results, err := conn.Execute(t.Context(), request)
		check(t, err)
		var ids []any
		for results.NextResult() {
			for results.Next() {
				ids = append(ids, results.Row()[0])
			}
		}
		check(t, results.Err())
		check(t, results.Close())
		if len(ids) != 1 || ids[0] != key {
			t.Fatalf("the write with key %d of %d returns %v at %s", key, count, ids, n.Data)
		}
	}
	n.expect(t, "SELECT count(*) FROM keyed", fmt.Sprint(count))
}

// connect opens a session at the node with the driver of the checkout.
func (n *node) connect(t *testing.T) *driver.Conn {
	t.Helper()
	config, err := driver.ParseDSN(dsn(n))
	check(t, err)
	connector, err := driver.NewConnector(config)
	check(t, err)
	t.Cleanup(func() { connector.Close() })
	conn, err := connector.Open(t.Context())
	check(t, err)
	return conn
}
