package restorefile

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// The leader refuses a file that was prepared for the other meaning of LIKE, also if PRAGMA integrity_check accepts it.
func TestFileOfOtherLike(t *testing.T) {
	const former, uniform = uint32(model.UniformLike) - 1, uint32(model.UniformLike)
	for _, schema := range []string{
		"create table t(a); create index i on t(a) where a not like 'k%'",
		"create table t(a); create index i on t(date(a)) where a not like 'k%'",
		"create table t(a, g as (a like 'k%') stored)",
	} {
		source := filepath.Join(t.TempDir(), "source")
		conn, err := sqlite.Open(source, sqlite.Options{Create: true})
		if err == nil {
			err = errors.Join(conn.Exec(schema+"; insert into t values (x'6b')"), conn.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, version := range []uint32{former, uniform} {
			file, err := RestoreOptions{Execution: version}.Prepare(t.Context(), source, fmt.Sprint(source, version))
			if err != nil {
				t.Fatal(err)
			}
			err = CheckRestorable(t.Context(), file.Path, model.Version{Number: uniform, Library: sqlite.Newest})
			if (err == nil) != (version == uniform) || (err != nil && !strings.Contains(err.Error(), `in the table "t"`)) {
				t.Errorf("%s, prepared for version %d: %v", schema, version, err)
			}
		}
	}
}
