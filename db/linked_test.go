//go:build unix

package db_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/driver"
)

// behindLink changes to a linked directory. From there, "../data" is meant, and release 0.6.0 took it for misread.
func behindLink(t *testing.T) (meant, misread string) {
	root := t.TempDir()
	noError(t, errors.Join(os.MkdirAll(root+"/releases/1", 0o700), os.Symlink("releases/1", root+"/current")))
	t.Chdir(root + "/current")
	return root + "/releases/data", root + "/data"
}

func TestDataBehindLink(t *testing.T) {
	meant, misread := behindLink(t)
	n := openNode(t, "../data")
	mustRun(t, open(t, n, meant), "create table t as select 7")
	closeNode(t, n)
	reopen := func(dir string) {
		for _, path := range []string{"../data", os.Getenv("PWD") + "/../data"} {
			n := openNode(t, path)
			expect(t, open(t, n, dir), driver.Request{SQL: "select * from t"}, "[[7]]")
			closeNode(t, n)
			_, _, err := db.KeyHolder(path)
			noError(t, err)
			d, _, err := datadir.OpenToRead(path)
			noError(t, err)
			noError(t, d.Close())
		}
	}
	reopen(meant)
	noError(t, os.Rename(meant, misread))
	reopen(misread)

	closeNode(t, openNode(t, meant))
	_, err := db.Open(t.Context(), db.Config{Data: "../data", Listen: "127.0.0.1:0"})
	if err == nil || !strings.Contains(err.Error(), meant) || !strings.Contains(err.Error(), misread) {
		t.Errorf("with two nodes, Open returns %v", err)
	}
}

func TestArchiveBehindLink(t *testing.T) {
	meant, misread := behindLink(t)
	const object = "0123456789abcdef0123456789abcdef/0/log/1"
	noError(t, os.MkdirAll(misread+"/unrelated", 0o700))
	noError(t, archive.Directory("../data").Put(t.Context(), object, nil))
	noError(t, errors.Join(os.RemoveAll(misread), os.Rename(meant, misread), os.Mkdir(meant, 0o700)))
	_, err := archive.Directory("../data").Get(t.Context(), object)
	noError(t, err)
}
