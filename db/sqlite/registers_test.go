package sqlite

import (
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/memory"
)

// Operations that can process large values are counted, also those of triggers.
func TestValueOperations(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "create table t(a); create table u(a); create trigger tr after insert on u begin insert into t values(lower(new.a) || upper(new.a)); end")
	for sql, want := range map[string]int{"insert into t values(1)": 0, "insert into t values(?1 || ?2)": 1, "select hex(a) from t where a = ?1": 2, "insert into u values(hex(?1))": 4} {
		stmt, _, err := c.Prepare(sql)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if got := stmt.ValueOperations(); got != want {
				t.Errorf("%s: %d operations, want %d", sql, got, want)
			}
		}
		stmt.Release()
	}
}

// An interrupt ends a statement that computes many large values without a loop.
func TestInterruptBetweenValues(t *testing.T) {
	c := mustOpen(t, ":memory:", Options{Create: true, Memory: &memory.New(1 << 30).Requests})
	time.AfterFunc(50*time.Millisecond, c.Interrupt)
	wantCode(t, "many large values", c.Exec("select max(0"+strings.Repeat(", length(hex(randomblob(14000000)))", 400)+")"), CodeInterrupt)
	if err := c.Exec("select hex(randomblob(20000000))"); err != nil {
		t.Errorf("the next statement: %v", err)
	}
}
