package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

// File managers and copy programs leave their own files in every directory of an archive.
func TestStrayFilesInArchive(t *testing.T) {
	dir := t.TempDir()
	store := archive.Directory(dir)
	atNode(t, db.Config{Data: t.TempDir(), Archive: store}, "archive snapshot", `sql -c "create table t(a)"`)
	list := `archive list "` + fileURL(dir) + `"`
	before := withNodes(list).output(t, 0)
	objects, err := store.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objects {
		parent, name := filepath.Split(filepath.Join(dir, o.Name))
		if err := os.MkdirAll(filepath.Join(parent, "@eaDir", name), 0o700); err != nil {
			t.Fatal(err)
		}
		for _, stray := range []string{"SHA256SUMS", name + ".partial", "._" + name, "@eaDir/" + name + "/index"} {
			writeFile(t, parent, stray, "of another program")
		}
	}
	if after := withNodes(list).output(t, 0); after != before {
		t.Errorf("the archive was\n%sand is\n%s", before, after)
	}
	withNodes(`archive verify "`+fileURL(dir)+`"`).output(t, 0)
}
