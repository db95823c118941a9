package changes

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
)

func open(t testing.TB, c Config) *Log {
	t.Helper()
	if c.Dir == "" {
		c.Dir = filepath.Join(t.TempDir(), "changes")
	}
	c.Logger = slog.New(slog.DiscardHandler)
	l, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func event(index uint64, sql string) []byte {
	return wire.AppendRow(nil, []any{int64(index), Schema, nil, nil, nil, nil, nil, sql})
}

// record records and publishes a batch with one event.
func (l *Log) record(index uint64, sql string) {
	l.Add(event(index, sql))
	l.Finish(index)
	l.Publish(index, time.Hour)
}

// texts returns the events from an index on that can be read now, with their indexes.
func texts(t testing.TB, l *Log, from uint64) string {
	t.Helper()
	r, err := l.Read(from)
	if err != nil {
		return err.Error()
	}
	var list []string
	for {
		f, ok, err := r.TryNext()
		if err != nil {
			return err.Error()
		}
		if !ok {
			return strings.Join(list, " ")
		}
		for rest := f.Events; len(rest) > 0; {
			var e Event
			if e, rest, err = CutEvent(rest); err != nil {
				t.Fatal(err)
			}
			if e.Index >= from {
				values, _ := wire.DecodeRows(e.Packed, Fields, 1)
				list = append(list, fmt.Sprint(e.Index, values[0][7].(string)[:1]))
			}
		}
	}
}

func expect(t testing.TB, l *Log, from uint64, want string) {
	t.Helper()
	if got := texts(t, l, from); got != want {
		t.Errorf("from %d: got %s, want %s", from, got, want)
	}
}

// Readers see committed batches only. After a restart the log ends where the database does.
func TestPublish(t *testing.T) {
	l := open(t, Config{})
	expect(t, l, 1, ErrOff.Error())
	l.Publish(9, time.Hour)
	l.record(10, "a")
	l.record(12, "b")
	l.Add(event(13, "c"))
	l.Finish(13)
	expect(t, l, 10, "10a 12b")
	expect(t, l, 11, "12b")
	gone := (&GoneError{10}).Error()
	expect(t, l, 9, gone)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, l.config)
	l.Publish(12, time.Hour) // the database has not committed 13
	expect(t, l, 10, "10a 12b")
	l.record(13, "d")
	expect(t, l, 10, "10a 12b 13d")
	r, err := l.Read(14)
	if err != nil {
		t.Fatal(err)
	}
	l.Publish(12, time.Hour) // the database was opened again, and a commit was lost
	if _, _, err := r.TryNext(); !errors.Is(err, ErrInterrupted) {
		t.Errorf("a reader of removed changes: %v", err)
	}
	l.record(13, "e")
	expect(t, l, 12, "12b 13e")
	l.Publish(20, time.Hour) // a snapshot
	expect(t, l, 20, (&GoneError{21}).Error())
	l.record(21, "f")
	expect(t, l, 21, "21f")
	if s := l.Status(); s.First != 21 || s.Gaps != 1 || s.Bytes == 0 {
		t.Errorf("status %+v", s)
	}
	l.Publish(21, 0)
	expect(t, l, 21, ErrOff.Error())
	if files, _ := os.ReadDir(l.config.Dir); len(files) > 0 {
		t.Errorf("files remain: %v", files)
	}
}

// A batch can have several frames, and any part of it can be undone.
func TestUndo(t *testing.T) {
	l := open(t, Config{})
	l.Publish(0, time.Hour)
	large := strings.Repeat("x", 300<<10)
	var marks []int64
	for i := range 10 {
		marks = append(marks, l.Mark())
		l.Add(event(1, fmt.Sprint(i, large)))
	}
	l.Undo(marks[7])
	l.Undo(marks[2])
	l.Add(event(1, "a"))
	l.record(1, "b")
	expect(t, l, 1, "10 11 1a 1b")
	for range 10 {
		l.Add(event(2, large))
	}
	l.Undo(0)
	l.record(2, "c")
	expect(t, l, 2, "2c")
	if l.Close() != nil || open(t, l.config).newest().size != l.end {
		t.Error("bytes of the undone frames remain in the file")
	}
}

// Events that are undone or not committed remove no older ones, even if they exceed the limit or cannot be recorded.
func TestUndoneEventsLeaveNoGap(t *testing.T) {
	large := event(2, strings.Repeat("x", frameBytes))
	for name, add := range map[string]func(*Log){
		"within the limit": func(l *Log) { l.Add(large); l.Add(large) },
		"beyond the limit": func(l *Log) { l.Add(large); l.Add(large); l.Add(large); l.Add(large) },
		"too large":        func(l *Log) { l.Add(make([]byte, MaxEventBytes+1)) },
		"unreadable":       func(l *Log) { l.Fail(errFrame) },
	} {
		t.Run(name, func(t *testing.T) {
			l := open(t, Config{MaxBytes: 3 * frameBytes})
			l.Publish(0, time.Hour)
			l.record(1, strings.Repeat("a", 2*frameBytes))
			add(l)
			l.Finish(2)
			l.Publish(1, time.Hour) // the commit has failed
			expect(t, l, 1, "1a")
			l.Add(event(2, "b"))
			mark := l.Mark()
			add(l)
			l.Undo(mark)
			l.record(2, "c")
			expect(t, l, 1, "1a 2b 2c")
		})
	}
}

// An error remains if only later events are undone.
func TestUndoAfterError(t *testing.T) {
	l := open(t, Config{})
	l.Publish(0, time.Hour)
	l.Fail(errFrame)
	mark := l.Mark()
	l.Add(event(1, "a"))
	l.Undo(mark)
	l.record(1, "b")
	expect(t, l, 1, (&GoneError{2}).Error())
}

// The files stay within the limit, and an error of the disk or a batch that is too large begins the log again.
func TestLimit(t *testing.T) {
	l := open(t, Config{MaxBytes: 64 << 10})
	l.Publish(0, time.Hour)
	for i := range uint64(100) {
		l.record(i+1, strings.Repeat("x", 2000))
		if s := l.Status(); s.Bytes > 64<<10 {
			t.Fatalf("%d bytes after %d batches", s.Bytes, i+1)
		}
	}
	if first := l.Status().First; first < 60 || first > 75 {
		t.Errorf("the first index is %d", first)
	}
	expect(t, l, 99, "99x 100x")
	l.record(101, strings.Repeat("x", 70<<10))
	expect(t, l, 101, (&GoneError{102}).Error())
	l.record(102, "a")
	if err := l.handle.Close(); err != nil {
		t.Fatal(err)
	}
	l.record(103, "b")
	l.record(104, "c")
	expect(t, l, 104, "104c")
}

// Changes older than the setting are removed when others are recorded.
func TestKeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, Config{})
		l.Publish(0, time.Hour)
		for i := range uint64(10) {
			l.record(i+1, "x")
			time.Sleep(20 * time.Minute)
		}
		expect(t, l, 6, "6x 7x 8x 9x 10x")
		expect(t, l, 5, (&GoneError{6}).Error())
	})
}

// A reader waits for changes and continues in the next file.
func TestNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, Config{MaxBytes: 1 << 10})
		l.Publish(0, time.Hour)
		r, err := l.Read(3)
		if err != nil {
			t.Fatal(err)
		}
		var seen []uint64
		go func() {
			for {
				f, err := r.Next(t.Context())
				if err != nil {
					return
				}
				seen = append(seen, f.Last)
			}
		}()
		for i := range uint64(6) {
			synctest.Wait()
			l.record(i+1, strings.Repeat("x", 60))
		}
		synctest.Wait()
		if fmt.Sprint(seen) != "[3 4 5 6]" {
			t.Errorf("the reader saw %v", seen)
		}
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errFrame)
		defer cancel()
		if r, err = l.Read(7); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Next(ctx); err != errFrame {
			t.Errorf("the end of the context is %v", err)
		}
	})
}

// Any bytes are frames or an error, and what was read is encoded in the same way.
func FuzzFrame(f *testing.F) {
	f.Add(Frame{Last: 7, Events: event(7, "a")}.append(nil))
	f.Add(Frame{Last: 0, Events: bytes.Repeat(event(7, "a"), 3)}.append(nil))
	f.Add([]byte{0, 0, 0, 1, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		frame, size, err := readFrame(bufio.NewReader(bytes.NewReader(data)))
		if err != nil {
			return
		}
		again, _, err := readFrame(bufio.NewReader(bytes.NewReader(frame.append(nil))))
		if err != nil || again.Last != frame.Last || !bytes.Equal(again.Events, frame.Events) || size > int64(len(data)) {
			t.Fatalf("%+v becomes %+v, %v", frame, again, err)
		}
	})
}

// Any bytes are events or an error.
func FuzzEvent(f *testing.F) {
	f.Add(append(event(7, "a"), event(8, "b")...))
	f.Fuzz(func(t *testing.T, data []byte) {
		for len(data) > 0 {
			e, rest, err := CutEvent(data)
			if err != nil {
				return
			}
			if len(e.Packed)+len(rest) != len(data) || e.Operation == "" && !bytes.Contains(e.Packed, []byte{3, 0}) {
				t.Fatalf("%+v and %d bytes of %d", e, len(rest), len(data))
			}
			data = rest
		}
	})
}
