package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Without SQLite's lock, sqlite3 deletes the write-ahead log when it closes the file of a running node.
func TestFileStaysLocked(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*testing.T, *Set, *log){
		"backup": func(t *testing.T, s *Set, _ *log) { backupFile(t, s.root) },
		"restore": func(t *testing.T, _ *Set, l *log) {
			l.restore(prepare(t, foreign(t, nil, "create table t(a)")))
		},
		"snapshot": func(t *testing.T, s *Set, l *log) {
			source := openSet(t, Config{})
			l.script("create table absent(a)")
			l.mustSet(source)
			image := imageOf(t, source)
			noError(t, s.Restore(image.Meta(), image))
		},
		"lost pointer": func(t *testing.T, s *Set, _ *log) {
			pointer := filepath.Join(s.root.generation.Load().Dir, files.CurrentName)
			noError(t, os.Remove(pointer))
			noError(t, s.root.checkOpenFiles(model.Damagef("%s is missing", pointer)))
			_, err := os.Stat(pointer)
			noError(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, l, _, _ := twoDatabases(t, Config{})
			event(t, s, l)
			l.script("create table later(a)")
			l.mustSet(s)
			wantLocked(t, s.root)
		})
	}
}

func TestReadLocksFile(t *testing.T) {
	t.Parallel()
	s, _, a, _ := twoDatabases(t, Config{})
	e := engineOf(t, s, a)
	s.open.closeIfIdle(e)
	rowsOf(t, e, "select * from t")
	wantLocked(t, e)
}

func TestOtherProgramHoldsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, a, _ := twoDatabases(t, Config{Fuse: durable.NewFuse()})
		e := engineOf(t, s, a)
		s.open.closeIfIdle(e)
		other, err := os.Open(e.file())
		noError(t, err)
		// The lock of a descriptor conflicts with SQLite's like that of another process.
		noError(t, unix.FcntlFlock(other.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}))
		_, err = e.Durable()
		if !strings.Contains(fmt.Sprint(err), "other program") || fmt.Sprint(LockedOut(s)) != "[a]" {
			t.Errorf("got %v and %v", err, LockedOut(s))
		}
		closed := make(chan error, 1)
		time.AfterFunc(3*time.Second, func() { closed <- other.Close() })
		rowsOf(t, e, "select * from t")
		noError(t, <-closed)
		if names := LockedOut(s); len(names) > 0 {
			t.Errorf("%v still count as held", names)
		}
	})
}

func wantLocked(t *testing.T, e *Engine) {
	t.Helper()
	file, err := os.Open(e.file())
	noError(t, err)
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	noError(t, unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &lock)) // also sees the locks of this process
	if lock.Type != unix.F_WRLCK {
		t.Error("SQLite has no exclusive lock")
	}
}
