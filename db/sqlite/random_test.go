package sqlite

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
)

const randomScript = `
	CREATE TABLE r(a DEFAULT (random()), b DEFAULT (randomblob(5)));
	INSERT INTO r DEFAULT VALUES; INSERT INTO r DEFAULT VALUES;
	CREATE TRIGGER tr AFTER UPDATE ON r BEGIN INSERT INTO r(a) VALUES (random()); END;
	UPDATE r SET a = random() WHERE rowid IN (SELECT rowid FROM r ORDER BY random() LIMIT 1)`

const randomContent = "SELECT group_concat(a || hex(b)) || (SELECT group_concat(rowid) FROM (SELECT rowid FROM r ORDER BY random())) FROM r"

// The same seed gives the same values in DEFAULTs, triggers, ORDER BY and UPDATE on two connections; another seed and
// no seed give others. An untrusted schema does not refuse them.
func TestRandomIsSeeded(t *testing.T) {
	content := func(seed *uint64) string {
		c := inMemory(t)
		mustExec(t, c, "PRAGMA trusted_schema=0")
		if seed != nil {
			c.SeedRandom(*seed)
		}
		mustExec(t, c, randomScript)
		return ask(t, c, randomContent)
	}
	one, two := uint64(1), uint64(2)
	first := content(&one)
	if second := content(&one); first != second {
		t.Errorf("the same seed gives\n%s\n%s", first, second)
	}
	for name, other := range map[string]string{"another seed": content(&two), "no seed": content(nil)} {
		if other == first {
			t.Errorf("%s gives the same values", name)
		}
	}
}

// random() never gives the smallest integer, whose abs() would fail.
func TestRandomIsNotMinInt64(t *testing.T) {
	for u, want := range map[uint64]int64{1 << 63: 0, 1<<63 + 1: math.MinInt64 + 1, 7: 7, math.MaxUint64: -1} {
		if got := randomInt64(u); got != want {
			t.Errorf("%d: got %d, want %d", u, got, want)
		}
	}
}

// randomblob gives at least one byte, and as many as asked.
func TestRandomblobLength(t *testing.T) {
	c := inMemory(t)
	for sql, want := range map[string]string{
		"SELECT length(randomblob(0))":                                    "1",
		"SELECT length(randomblob(-9223372036854775807 - 1))":             "1",
		"SELECT length(randomblob(8))":                                    "8",
		"SELECT length(randomblob(1000001))":                              "1000001",
		"SELECT length(randomblob(NULL)) || typeof(randomblob('3'))":      "1blob",
		"SELECT count(DISTINCT randomblob(16)) FROM (VALUES (1),(2),(3))": "3",
	} {
		if got := ask(t, c, sql); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
	wantCode(t, "randomblob of everything", run(c, "SELECT randomblob(9223372036854775807)"), CodeTooBig)
}

// SeedRandom uses splitmix64: the first numbers from seed 1234567 are those of the reference implementation.
func TestSplitmix64(t *testing.T) {
	state := uint64(1234567)
	for i, want := range []uint64{6457827717110365317, 3203168211198807973, 9817491932198370423, 4593380528125082431, 16408922859458223821} {
		if got := splitmix64(&state); got != want {
			t.Errorf("number %d: got %d, want %d", i, got, want)
		}
	}
}

// A blob is a prefix of a longer one from the same seed.
func TestFillRandomIsAStream(t *testing.T) {
	var long [40]byte
	g := generator{mode: keyed, seed: 9}
	g.fill(long[:])
	for n := range long {
		short := make([]byte, n)
		g := generator{mode: keyed, seed: 9}
		g.fill(short)
		if !bytes.HasPrefix(long[:], short) {
			t.Errorf("%d bytes are no prefix of 40", n)
		}
	}
}

// An index over random() is still refused as not deterministic.
func TestRandomIsNotDeterministic(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, "CREATE TABLE t(a)")
	wantCode(t, "index", run(c, "CREATE INDEX i ON t(random())"), CodeError)
	wantCode(t, "generated column", run(c, "CREATE TABLE g(a, b AS (randomblob(1)))"), CodeError)
}

// The numbers are those of the standard library, also after the connection has used another seed.
func TestChaCha8(t *testing.T) {
	c := inMemory(t)
	for _, seed := range []byte{3, 4, 3} {
		truth := rand.NewChaCha8([32]byte{0: 1, 15: 2, 16: seed})
		first := int64(truth.Uint64())
		var blob []byte
		for range 251 {
			blob = binary.LittleEndian.AppendUint64(blob, truth.Uint64())
		}
		want := fmt.Sprintf("%d %X %d", first, blob[:2001], int64(truth.Uint64()))
		c.SeedChaCha8([2]uint64{1, 2 << 56}, uint64(seed))
		if got := ask(t, c, "SELECT random() || ' ' || hex(randomblob(2001)) || ' ' || random()"); got != want {
			t.Errorf("seed %d: got %.60s, want %.60s", seed, got, want)
		}
	}
}

// Each new connection has a ChaCha8 of its own.
func TestUnseededRandom(t *testing.T) {
	const sql = "SELECT hex(randomblob(16))"
	a, b := inMemory(t), inMemory(t)
	if got := ask(t, a, sql); got == ask(t, b, sql) {
		t.Errorf("two connections begin with %s", got)
	}
	truth := a.generator.chacha
	if got, want := ask(t, a, "SELECT random()"), fmt.Sprint(int64(truth.Uint64())); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
