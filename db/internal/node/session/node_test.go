package session_test

import (
	"fmt"
	"reflect"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/internal/memory"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// partOf returns the part of a running node that has a type. Package db exports none of them.
func partOf[T any](n *whole.Node) *T {
	for _, field := range reflect.ValueOf(n.DB()).Elem().Fields() {
		if field.Type() == reflect.TypeFor[*T]() {
			return (*T)(field.UnsafePointer())
		}
	}
	panic("a node has no " + reflect.TypeFor[T]().String())
}

func must(c *whole.Cluster, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// expectRows checks the committed rows of the table t.
func expectRows(c *whole.Cluster, want string) {
	c.Helper()
	rows, err := c.Leader().Query(driver.LevelLinearizable, "select * from t order by rowid")
	if err != nil || fmt.Sprint(rows) != want {
		c.Errorf("the table has the rows %v, want %s: %v", rows, want, err)
	}
}

// largeWrite returns a row for which each node on its way needs more than spareBytes.
const largeWrite = "insert into t values ('large') returning zeroblob(3 << 20)"

// spareBytes is enough memory to prepare a statement.
const spareBytes = 2 << 20

// exhaustMemory leaves only spareBytes for the requests of a node, until free is called.
func exhaustMemory(n *whole.Node) (free func()) {
	budget := partOf[memory.Budget](n)
	taken := int64(-spareBytes)
	for bytes := budget.Limit(); bytes > 0; bytes /= 2 {
		for budget.Requests.Take(bytes) {
			taken += bytes
		}
	}
	budget.Requests.Free(spareBytes)
	return func() { budget.Requests.Free(taken) }
}
