package process

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

func readFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// NumberedFile creates a database of some megabytes whose rows all contain number.
func NumberedFile(t *testing.T, number, megabytes int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), fmt.Sprintf("%d.db", number))
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	err = conn.Exec(fmt.Sprintf(`create table t(number, filler); insert into t with recursive n(i) as
		(select 1 union all select i + 1 from n where i < %d) select %d, randomblob(100000) from n`, 10*megabytes, number))
	if err != nil {
		t.Fatal(err)
	}
	return path
}
