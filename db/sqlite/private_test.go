package sqlite

import (
	"path/filepath"
	"testing"
)

// A private transaction checks constraints, but never commits or gets the write lock.
func TestPrivateTransaction(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "db")
	connect := func(o Options) *Conn {
		c, err := Open(path, o)
		check(err)
		t.Cleanup(func() { check(c.Close()) })
		return c
	}
	expect := func(c *Conn, want string) {
		t.Helper()
		s, err := c.Internal("select group_concat(a) from t")
		check(err)
		defer s.Release()
		if _, err := s.Step(); err != nil || s.ColumnText(0) != want {
			t.Errorf("got %s, %v, want %s", s.ColumnText(0), err, want)
		}
	}
	w := connect(WriterOptions(NewClock()))
	w.SetCommitHook(func(int) {})
	check(w.Exec("create table t(a check(a > 0)); insert into t values(1)"))
	c := connect(PrivateOptions(NewClock()))
	check(c.BeginPrivate(w.PageLog()))
	check(c.Exec("insert into t values(2)"))
	check(w.Exec("insert into t values(3)"))
	expect(c, "1,2")
	for _, text := range []string{"insert into t values(0)", "commit", "begin immediate"} {
		if c.Exec(text) == nil {
			t.Errorf("%s succeeds", text)
		}
	}
	expect(c, "1,3")
	expect(w, "1,3")
}

// The log tells the pages of a slot apart as far as its ring reaches, and beyond that takes them for written.
func TestPageLog(t *testing.T) {
	l := &PageLog{watch: newPageWatch()}
	write := func(page uint32) {
		l.watch.frames++
		l.note(l.watch.frames, page)
		l.watch.written[slotOf(page)].Store(l.watch.frames)
	}
	write(7)
	write(7 + pageSlots)
	for range 2 * recentFrames {
		isExact := l.watch.frames-1 <= recentFrames
		if !l.hasWritten(7, 0) || l.hasWritten(7, 1) == isExact || l.hasWritten(7, 2) || l.hasWritten(9, 0) {
			t.Fatalf("a wrong answer after %d frames", l.watch.frames)
		}
		write(8)
	}
}
