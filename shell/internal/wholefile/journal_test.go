package wholefile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestJournalsOfEarlierDatabase(t *testing.T) {
	for suffix, content := range map[string]string{"-wal": "\x37\x7f\x06\x82", "-journal": "\xd9\xd5\x05\xf9"} {
		path := filepath.Join(t.TempDir(), "app.db")
		early, err := Create(path, false)
		if err := errors.Join(err, os.WriteFile(path+suffix, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
		_, created := Create(path, false)
		_, restarted := Restart(path)
		if finished := early.Finish(); finished == nil || created == nil || restarted == nil {
			t.Errorf("beside %s: %v, %v, %v", suffix, finished, created, restarted)
		}
		redirected, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := CheckRedirected(redirected); (err != nil) != (runtime.GOOS == "linux") {
			t.Errorf("an output beside %s: %v", suffix, err)
		}
		forced, err := Create(path, true)
		_, gone := os.Stat(path + suffix) // it stays until the new file is complete
		if err := errors.Join(err, gone, redirected.Close()); err != nil {
			t.Fatal(err)
		}
		err = forced.Finish()
		if left, _ := filepath.Glob(path + "*"); err != nil || len(left) != 1 || left[0] != path {
			t.Errorf("with force: %q, %v", left, err)
		}

		if err := os.WriteFile(path+suffix, []byte("Dear diary"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Create(path, true); err == nil {
			t.Errorf("force would delete a file %s that is not SQLite's", suffix)
		}
	}
}

// The journal modes TRUNCATE and PERSIST leave files that SQLite never applies.
func TestEndedJournals(t *testing.T) {
	for _, left := range [][2]string{{"-journal", ""}, {"-journal", "\x00\x00\x00\x00page"}, {"-wal", ""}} {
		path := filepath.Join(t.TempDir(), "app.db")
		if err := os.WriteFile(path+left[0], []byte(left[1]), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := Create(path, false)
		if err == nil {
			err = file.Finish()
		}
		if err != nil {
			t.Errorf("beside %q: %v", left, err)
		}
	}
}
