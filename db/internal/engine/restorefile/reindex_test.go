package restorefile

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// A changed constant has the effect of an SQLite that computes other results.
func TestStaleIndexesAreRebuilt(t *testing.T) {
	const table = "create table t(a, b as (a * 2)); insert into t values (1), (2), (3);"
	for index, change := range map[string]string{
		"t(a * 2)":         edited("i", "2", "3"),
		"t(a * 1.0 / 7)":   edited("i", "1.0", "1.0000000000000002"),
		"t(b)":             edited("t", "2", "3"),
		"t(a) where a > 2": edited("i", "2", "1"),
		"t(a) where a > 1": edited("i", "1", "2"),
	} {
		sql := table + "create index i on " + index + ";"
		if got := accepted(t, sql); got != "" {
			t.Errorf("a correct index on %s: %s", index, got)
		}
		if got := accepted(t, sql+change); !strings.Contains(got, `the index "i" is rebuilt`) {
			t.Errorf("a stale index on %s: %q", index, got)
		}
	}
	source := plainFile(t, table+"create unique index i on t(a * 2);"+edited("i", "2", "0"))
	_, err := PrepareRestore(t.Context(), source, filepath.Join(t.TempDir(), "prepared"))
	if !errors.Is(err, model.ErrNotRestorable) || !strings.Contains(err.Error(), `unique index "i" has equal keys`) {
		t.Errorf("a unique index that the rows violate: %v", err)
	}
}
