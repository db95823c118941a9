package work_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
)

func TestCompilations(t *testing.T) {
	m := newMeter(t)
	configure := func(_ int, config *db.Config) { m.configure(config) }
	whole.Start(t, whole.Options{Nodes: 1, Configure: configure}, func(c *whole.Cluster) {
		n := newNode(c, m)
		newRead := func() string { return fmt.Sprint(read, " AND 0 < ", n.sent.Add(1)) }
		for _, test := range []struct {
			name    string
			request func() driver.Request
			most    int64
		}{
			{"a new SELECT", func() driver.Request { return driver.Request{SQL: newRead()} }, 1},
			{"a new SELECT in an atomic request", func() driver.Request {
				return driver.Request{Statements: []driver.Statement{{SQL: newRead()}}, Atomic: true}
			}, 1},
			{"a script that repeats a statement", func() driver.Request {
				script := strings.Repeat("UPDATE note SET n = ? WHERE id = 1; ", 20)
				return driver.Request{SQL: script, Args: slices.Repeat([]any{7}, 20), Atomic: true}
			}, 2}, // not one for each statement
		} {
			got := m.usual(func() { n.check(n.execute(n.shop, test.request())) })[compiled]
			if got > test.most {
				c.Errorf("%s has %d compilations, want at most %d", test.name, got, test.most)
			}
		}
	})
}
