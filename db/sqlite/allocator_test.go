package sqlite

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/memory"
)

// bounded opens a connection whose memory counts as that of requests.
func bounded(t *testing.T, path string, b *memory.Budget, o Options) *Conn {
	t.Helper()
	o.Memory = &b.Requests
	return mustOpen(t, path, o)
}

// A statement that needs more memory than the budget has fails with the error of the budget, whether it needs one large
// block or many small ones. The connection remains usable, and afterwards the memory is free.
func TestMemoryExhausted(t *testing.T) {
	b := memory.New(memory.Least)
	c := bounded(t, tempFile(t), b, Options{Create: true})
	before := b.Requests.Used()
	for name, sql := range map[string]string{
		"a value":         "SELECT length(zeroblob(100000000) || 'x')",
		"many values":     "SELECT " + strings.Repeat("length(zeroblob(1000000) || 'x') + ", 99) + strings.Repeat("length(randomblob(1000000)) + ", 99) + "0",
		"a growing value": "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 100000) SELECT group_concat(randomblob(1000), 'x') FROM c",
		"small blocks":    "SELECT 1 IN (a" + strings.Repeat(",a", 500_000) + ") FROM (SELECT 1 a)",
	} {
		err := run(c, sql)
		if !errors.Is(err, memory.ErrExhausted) || !strings.Contains(err.Error(), "--memory 96MiB") {
			t.Errorf("%s: got error %v, want that the memory is exhausted", name, err)
		}
		if got := ask(t, c, "SELECT 1"); got != "1" {
			t.Errorf("%s: the connection then answers %q", name, got)
		}
	}
	c.ClearCache()
	if used := b.Requests.Used(); used > before+1<<20 {
		t.Errorf("%d bytes are used afterwards, and %d were before", used, before)
	}
}

// The writer gets what it needs, and other connections get less meanwhile.
func TestMemoryOfWriter(t *testing.T) {
	b := memory.New(memory.Least)
	o := WriterOptions(NewClock())
	o.Memory = &b.Writer
	writer, reader := mustOpen(t, tempFile(t), o), bounded(t, tempFile(t), b, Options{Create: true})
	const half = "SELECT length(zeroblob(15000000) || 'x')"
	if err := run(reader, half); err != nil {
		t.Errorf("a read that the budget has room for: %v", err)
	}
	held, _, err := writer.Prepare("SELECT zeroblob(100000000) || 'x'")
	if err != nil {
		t.Fatal(err)
	}
	defer held.Release()
	if row, err := held.Step(); err != nil || !row {
		t.Errorf("the writer exceeds the limit: row %t, error %v", row, err)
	}
	if err := run(reader, half); !errors.Is(err, memory.ErrExhausted) {
		t.Errorf("a read beside a writer that needs everything: got error %v", err)
	}
}

// Pages in the caches of idle connections are dropped before a statement is refused.
func TestCachesShrink(t *testing.T) {
	b, path := memory.New(memory.Least), tempFile(t)
	o := CheckpointOptions()
	o.Create, o.CacheBytes = true, 30<<20
	idle := bounded(t, path, b, o)
	mustExec(t, idle, `CREATE TABLE t AS WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 3000) SELECT randomblob(4000) b FROM c;
		SELECT sum(length(b)) FROM t`)
	if used := b.Requests.Used(); used < 12<<20 {
		t.Fatalf("the cache takes %d bytes, and the test needs a full one", used)
	}
	if err := run(bounded(t, tempFile(t), b, Options{Create: true}), "SELECT length(zeroblob(15000000) || 'x')"); err != nil {
		t.Errorf("a read that needs the memory of an idle cache: %v", err)
	}
	if got := ask(t, idle, "SELECT sum(length(b)) FROM t"); got != "12000000" {
		t.Errorf("the connection with the cache answers %s", got)
	}
}

// A large block that grows in small steps is copied rarely. It keeps its content, and its account is right.
func TestGrowingBlock(t *testing.T) {
	account := &memory.New(1 << 30).Requests
	c := mustOpen(t, ":memory:", Options{Create: true, Memory: account})
	before, copied := account.Used(), 0
	p := mallocBlock(c.tls, largeBlock)
	const last = 2 * largeBlock
	for n := largeBlock; n < last; n += 1024 {
		view(p, n)[n-1] = 7
		grown := reallocBlock(c.tls, p, int32(n+1024))
		if grown != p {
			p, copied = grown, copied+n
		}
	}
	if kept := view(p, last)[largeBlock-1]; copied > 16*last || kept != 7 || account.Used()-before != occupied(last) {
		t.Errorf("%d bytes were copied, a byte is %d, and %d are charged", copied, kept, account.Used()-before)
	}
	if freeBlock(c.tls, p); account.Used() != before {
		t.Errorf("%d bytes remain charged", account.Used()-before)
	}
}

// Wherever the budget ends while a connection is opened, the error names it, and no memory remains.
func TestOpenWithoutMemory(t *testing.T) {
	path := tempFile(t)
	mustExec(t, mustOpen(t, path, WriterOptions(NewClock())), "CREATE TABLE t(a)")
	for room := int64(0); ; room += 256 {
		b, o := memory.New(memory.Least), ReaderOptions()
		o.Memory = &b.Requests
		b.Requests.Take(b.Room() - room)
		c, err := Open(path, o)
		if err == nil {
			if err := c.Close(); err != nil {
				t.Error(err)
			}
			return
		}
		if !errors.Is(err, memory.ErrExhausted) || b.Room() < room-keptDescriptor {
			t.Fatalf("with %d bytes, %d are free after %v", room, b.Room(), err)
		}
	}
}

// A connection opens in the last free slot of the allocator. The next one fails with an error that permits a retry.
func TestAllSlotsTaken(t *testing.T) {
	b := memory.New(memory.Least)
	for usedSlots.Load() < int64(len(threads)-1) {
		tls, thread, err := newThread(Newest, &b.Requests, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer tls.Close()
		defer endThread(thread)
	}
	o := Options{Create: true, Memory: &b.Requests}
	last, err := Open(":memory:", o)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Open(":memory:", o)
	if !errors.Is(err, memory.ErrExhausted) || !strings.Contains(err.Error(), "4096 connections") {
		t.Errorf("beyond the last slot, the error is %v", err)
	}
	if err := last.Close(); err != nil {
		t.Fatal(err)
	}
	if got := ask(t, mustOpen(t, ":memory:", o), "SELECT 1"); got != "1" {
		t.Errorf("in the freed slot, a connection answers %q", got)
	}
}
