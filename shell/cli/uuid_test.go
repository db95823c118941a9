package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"uuid"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

// A dump, a backup and the replay of an archive have the same UUIDs, and their defaults still work.
func TestUUIDsInCopies(t *testing.T) {
	dir, store := t.TempDir(), t.TempDir()
	dump, backup, replayed := filepath.Join(dir, "a.sql"), filepath.Join(dir, "a.db"), filepath.Join(dir, "b.db")
	const insert = "insert into t default values;"
	atNode(t, db.Config{Data: t.TempDir(), Archive: archive.Directory(store)},
		`sql -c "create table t(a default (uuid()), b default (uuid_blob(uuid7()))); create index i on t(uuid_str(b))"`,
		"archive snapshot", `sql -c "`+insert+"begin;"+insert+"select uuid7();"+insert+`commit"`,
		fmt.Sprintf(`sql -c ".dump --to '%s'"`, dump), fmt.Sprintf(`backup "%s"`, backup))
	o := newOperator(t, 0)
	o.must(fmt.Sprintf(`archive restore "%s" -o "%s"`, fileURL(store), replayed))
	values := make(map[uuid.UUID]int)
	for _, file := range []string{dump, backup, replayed} {
		o.must(fmt.Sprintf(`restore --yes "%s"`, file))
		rows, _ := o.must(`sql -c "` + insert + `select a || ' ' || uuid_str(b) from t"`)
		for value := range strings.FieldsSeq(rows) {
			values[uuid.MustParse(value)]++
		}
	}
	byCopies := make(map[int]int)
	for _, copies := range values {
		byCopies[copies]++
	}
	if byCopies[3] != 6 || byCopies[1] != 6 {
		t.Errorf("the copies do not have three common rows and a new one each: %v", values)
	}
}
