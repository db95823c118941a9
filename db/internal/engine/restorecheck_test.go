package engine

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
	"github.com/rsqld/rsqld/db/sqlite"
)

// restorefile.CheckRestorable accepts the file that PrepareRestore creates. It refuses a database that was not prepared, and a
// prepared one that was modified.
func TestCheckRestorable(t *testing.T) {
	t.Parallel()
	r, err := restorefile.PrepareRestore(t.Context(), foreign(t, []sqlite.Pragma{{Name: "page_size", Value: "1024"}}, foreignRows...), filepath.Join(t.TempDir(), "prepared"))
	if err != nil || r.Tables < 4 {
		t.Fatal(r, err)
	}
	if err := restorefile.CheckRestorable(t.Context(), r.Path, model.Newest()); err != nil {
		t.Error(err)
	}
	ours := []sqlite.Pragma{{Name: "page_size", Value: "4096"}, {Name: "auto_vacuum", Value: "2"}}
	broken := foreign(t, ours, "create table t(a)", "insert into t values(zeroblob(40000))", "create index i on t(a)")
	content, err := os.ReadFile(broken)
	if err != nil {
		t.Fatal(err)
	}
	for i := 3 * sqlite.PageSize; i < 4*sqlite.PageSize; i++ {
		content[i] = 0xff
	}
	empty := filepath.Join(t.TempDir(), "empty")
	if err := errors.Join(os.WriteFile(broken, content, 0o600), os.WriteFile(empty, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for want, path := range map[string]string{
		"page_size is 1024":   foreign(t, []sqlite.Pragma{{Name: "page_size", Value: "1024"}, {Name: "auto_vacuum", Value: "2"}}, "create table t(a)"),
		"auto_vacuum is 0":    foreign(t, ours[:1], "create table t(a)"),
		"formats 2 and 2":     foreign(t, append(ours, sqlite.Pragma{Name: "journal_mode", Value: "wal"}), "create table t(a)"),
		"_rsqld_meta":         foreign(t, ours, "create table _rsqld_meta(a)"),
		"UTF-16le":            foreign(t, append(ours, sqlite.Pragma{Name: "encoding", Value: "'UTF-16le'"}), "create table t(a)"),
		"it begins with \"\"": empty,
		"malformed":           broken,
	} {
		err := restorefile.CheckRestorable(t.Context(), path, model.Newest())
		if !errors.Is(err, model.ErrNotRestorable) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
		if left, _ := filepath.Glob(path + "-*"); len(left) > 0 {
			t.Errorf("%s: the check leaves %v", want, left)
		}
	}
}
