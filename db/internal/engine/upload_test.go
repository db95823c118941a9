package engine

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// uploadOf returns what has come of a file on an engine's disk, "" for no file.
func uploadOf(t testing.TB, e *Engine) string {
	t.Helper()
	content, err := os.ReadFile(e.generation.Load().Upload().File())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	return string(content)
}

// Parts are taken in their order, once each, of one file at a time. A file is restored once it is whole, and one that is dropped
// leaves nothing.
func TestUpload(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(nil)
	first := l.next()
	file, other := []byte("0123456789"), []byte("another one")
	for _, step := range []struct {
		add  func()
		err  error
		have string
	}{
		{func() { l.part(file, 3, 5) }, nil, ""},
		{func() { first = l.next(); l.part(file, 0, 3) }, nil, "012"},
		{func() { l.part(file, 0, 3) }, nil, "012"},
		{func() { l.part(file, 5, 7) }, nil, "012"},
		{func() { l.part(other, 0, 3) }, model.ErrUploading, "012"},
		{func() { l.part(file, 3, 8) }, nil, "01234567"},
		{func() { l.finish(first) }, model.ErrNoUpload, "01234567"},
		{func() { l.drop(first, 3) }, nil, "01234567"},
		{func() { l.drop(first+1, 8) }, nil, "01234567"},
		{func() { l.drop(first, 8) }, nil, ""},
		{func() { l.finish(first) }, model.ErrNoUpload, ""},
		{func() { l.part(other, 0, 2); l.drop(l.next()-1, 2); l.part(file, 0, 1) }, nil, "0"},
	} {
		step.add()
		r := l.one(e)
		if got := uploadOf(t, e); !errors.Is(r.Err, step.err) || got != step.have || e.Upload().Have != int64(len(got)) {
			t.Errorf("entry %d: %v, %+v, %q; want %v, %q", r.Index, r.Err, e.Upload(), got, step.err, step.have)
		}
	}
	copied := copyFiles(t, e)
	duplicate := filepath.Join(t.TempDir(), "duplicate")
	if err := files.Duplicate(copied.Dir, duplicate); err != nil {
		t.Fatal(err)
	}
	for _, config := range []Config{copied, {Dir: duplicate}} {
		if got := uploadOf(t, openEngine(t, config)); got != "0" {
			t.Errorf("in a copy the file is %q", got)
		}
	}
}

// A node without room for a part applies nothing until it has room.
func TestUploadWithoutRoom(t *testing.T) {
	t.Parallel()
	e, l := openEngine(t, Config{}), newLog(t)
	l.bootstrap(nil)
	l.part([]byte("content"), 0, 7)
	e.disk.FreeSpace = func(string) (int64, error) { return DefaultReserve + 6, nil }
	if _, err := e.set.Apply(l.entries); !files.Full(err) || e.Applied() != 1 || !strings.Contains(err.Error(), "not enough room") {
		t.Errorf("applied up to %d: %v", e.Applied(), err)
	}
	e.disk.FreeSpace = func(string) (int64, error) { return DefaultReserve + 7, nil }
	l.apply(e)
	if got := uploadOf(t, e); got != "content" {
		t.Errorf("the file is %q", got)
	}
}

// A restore that fails, at any of its writes, changes no byte of the file that matters: it is applied again with the same result.
func TestRestoreFails(t *testing.T) {
	t.Parallel()
	file := prepare(t, foreign(t, nil, foreignRows...))
	l := newLog(t)
	l.bootstrap(nil)
	l.restore(file)
	whole := openEngine(t, Config{})
	l.apply(whole)
	want := contentHash(t, closedFile(t, whole))
	failed := 0
	for left := 0; ; left += sized(1+left/2, 1) {
		writes, restoring := left, false
		e := openEngine(t, Config{Fault: func(op sqlite.FaultOp, _ string, _ int64, _ int) int {
			if restoring && op == sqlite.FaultWrite {
				if writes--; writes == -1 {
					return sqlite.CodeFull
				}
			}
			return 0
		}})
		last := len(l.entries) - 1
		if _, err := e.set.Apply(l.entries[:last]); err != nil {
			t.Fatal(err)
		}
		restoring = true
		_, err := e.set.Apply(l.entries[last:])
		restoring = false
		if err == nil {
			break
		}
		failed++
		if e.Applied() != raft.Index(last) || uploadOf(t, e)[100:] != string(file[100:]) {
			t.Errorf("after write %d: applied up to %d, and the file has changed", left, e.Applied())
		}
		l.apply(e)
		if got := contentHash(t, closedFile(t, e)); got != want {
			t.Errorf("after write %d the content is another one", left)
		}
	}
	if failed < 3 {
		t.Errorf("it failed %d times", failed)
	}
}
