package store

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// vacuumNeed is at least what SQLite writes, for tables, indexes and overflow pages.
func TestVacuumNeed(t *testing.T) {
	for _, rowBytes := range []int{300, 5000, 21000} {
		path := filepath.Join(t.TempDir(), "db")
		conn, err := sqlite.Open(path, sqlite.Options{Create: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		sizeAfter := func(file, sql string) int64 {
			if err := conn.Exec(sql); err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(file)
			if err != nil {
				t.Fatal(err)
			}
			return info.Size()
		}
		size := sizeAfter(path, fmt.Sprintf(`pragma auto_vacuum=2; pragma synchronous=off;
			create table t(k, b); create index i on t(k, b);
			with recursive n(i) as (select 1 union all select i + 1 from n where i < %d)
			insert into t select i * 37 %% 100, zeroblob(%d) from n;
			delete from t where k < 60; pragma journal_mode=wal`, 6<<20/rowBytes, rowBytes))
		for pages := int64(1); pages <= vacuumPages; pages *= 2 {
			step := fmt.Sprintf("pragma wal_checkpoint(truncate); pragma incremental_vacuum(%d)", pages)
			if got, need := sizeAfter(path+"-wal", step), vacuumNeed(pages, size); got == 0 || uint64(got) > need {
				t.Errorf("rows of %d bytes: %d pages take %d bytes, and the need is %d", rowBytes, pages, got, need)
			}
		}
	}
}
