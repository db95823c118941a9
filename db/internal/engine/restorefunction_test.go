package engine

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
)

// A function of another program is reported with the indexes and tables that call it.
func TestRestoreUnknownFunction(t *testing.T) {
	const rename = "pragma writable_schema=on; update sqlite_schema set sql = replace(sql, 'lower(', 'fold(')"
	for schema, want := range map[string]string{
		"create table t(a); create index i on t(lower(a))":                `the index "i" of table "t" calls it`,
		"create table t(a); create index i on t(a) where lower(a) > ''":   `DROP INDEX "i";`,
		"create table t(a check(lower(a) > ''))":                          `the table "t" calls it`,
		"create table t(a, b as (lower(a)) stored); create table fold(a)": `the table "t" calls it`,
	} {
		source := foreign(t, nil, schema, "insert into t values('x')", rename)
		_, err := restorefile.PrepareRestore(t.Context(), source, filepath.Join(t.TempDir(), "prepared"))
		if !errors.Is(err, model.ErrNotRestorable) || !strings.Contains(err.Error(), want) ||
			strings.Count(err.Error(), "calls it") != 1 {
			t.Errorf("%s: %v", schema, err)
		}
	}
}
