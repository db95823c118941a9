package sqlite

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/memory"
)

// An idle connection keeps nothing large on the Go heap, which no account would count.
func TestIdleConnectionRetainsLittle(t *testing.T) {
	budget := memory.New(memory.Least)
	live := func() int64 {
		runtime.GC()
		runtime.GC() // for pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const large = 1 << 20
	c, err := Open(":memory:", Options{Create: true, Memory: &budget.Requests})
	if err != nil {
		t.Fatal(err)
	}
	c.SetAuthorizer("all", func(Action) Decision { return Allow })
	run := func(sql string) error {
		s, _, err := c.Cached(sql)
		if err != nil {
			return err
		}
		defer s.Release()
		_, err = s.Step()
		return err
	}
	classes := func(n int) string { return "select 'a' regexp '" + strings.Repeat(`\pL`, n) + "'" }
	for name, statement := range map[string]func(i int) string{
		"the end of a script": func(i int) string { return fmt.Sprint(strings.Repeat(" ", large), "select ", i)[large:] },
		"a long name":         func(i int) string { return "pragma unknown=" + strings.Repeat("a", large+i) },
		"a repeated class":    func(i int) string { return fmt.Sprintf(`select 'a' regexp '^\pL{1,49%d}$'`, i) },
		"many classes":        func(i int) string { return classes(100 + i) },
	} {
		before := live()
		for i := range 8 {
			if err := run(statement(i)); err != nil {
				t.Fatal(err)
			}
		}
		if kept := live() - before + budget.Requests.Used(); kept > 4*large {
			t.Errorf("%s leaves %d bytes", name, kept)
		}
	}
	if err := run(classes(1900)); !errors.Is(err, memory.ErrExhausted) {
		t.Errorf("a pattern beyond the budget: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}
