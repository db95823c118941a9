package sqlite

import (
	"os"
	"path/filepath"
	"testing"
)

// The footprint of an open transaction predicts the files after its commit and its checkpoint.
func TestFootprint(t *testing.T) {
	t.Parallel()
	succeeds := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	sizeOf := func(path string) int64 {
		info, err := os.Stat(path)
		succeeds(err)
		return info.Size()
	}
	path, options := filepath.Join(t.TempDir(), "db"), WriterOptions(NewClock())
	options.CacheBytes = 1 << 20
	c, err := Open(path, options)
	succeeds(err)
	defer func() { succeeds(c.Close()) }()
	succeeds(c.Exec("create table t(a); pragma wal_checkpoint(truncate)"))
	for _, text := range []string{
		"insert into t values(zeroblob(500000))", // it fits into the cache
		"insert into t select zeroblob(3000) from generate_series(1, 2000)",
		"update t set a = randomblob(3000) where rowid > 1",
		"drop table t",
	} {
		succeeds(c.Exec("update t set a = randomblob(length(a)) where rowid < 50")) // an earlier commit
		file, log := sizeOf(path), sizeOf(path+"-wal")
		succeeds(c.Exec("begin;" + text))
		got := c.Footprint()
		succeeds(c.Exec("commit"))
		want := Footprint{Log: sizeOf(path + "-wal")}
		succeeds(c.Exec("pragma wal_checkpoint(truncate)"))
		want.Size, want.Growth, want.Changed = sizeOf(path), sizeOf(path)-file, want.Log-log
		isNear := func(a, b int64) bool { return max(a-b, b-a) < 10*PageSize } // a few pages leave the cache twice
		if got.Size != want.Size || got.Growth != want.Growth || !isNear(got.Log, want.Log) ||
			!isNear(got.Changed, want.Changed) {
			t.Errorf("%s: got %+v, want %+v", text, got, want)
		}
	}
}
