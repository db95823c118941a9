package engine

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/sqlite/lib"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// guestFunction returns 7, and guestExtension adds it to a connection as guest(x).
var (
	guestFunction  = func(tls *libc.TLS, ctx uintptr, _ int32, _ uintptr) { lib.Xsqlite3_result_int(tls, ctx, 7) }
	guestExtension = func(tls *libc.TLS, db, _, _ uintptr) int32 {
		name := tls.Alloc(6)
		defer tls.Free(6)
		copy(libc.GoBytes(name, 6), "guest\x00")
		const flags = lib.SQLITE_UTF8 | lib.SQLITE_DETERMINISTIC | lib.SQLITE_INNOCUOUS
		return lib.Xsqlite3_create_function(tls, db, name, 1, flags, 0, *(*uintptr)(unsafe.Pointer(&guestFunction)), 0, 0)
	}
)

// registerGuest registers the extension for the whole process, until cancel is called. The test must not be parallel.
func registerGuest(t *testing.T) (cancel func()) {
	tls, extension := libc.NewTLS(), *(*uintptr)(unsafe.Pointer(&guestExtension))
	lib.Xsqlite3_auto_extension(tls, extension)
	cancel = func() { lib.Xsqlite3_cancel_auto_extension(tls, extension) }
	t.Cleanup(func() { cancel(); tls.Close() })
	return cancel
}

// No write can call an extension of the program, so a node without it gets the same results from the log.
func TestExtensionStaysOutOfWrites(t *testing.T) {
	cancel := registerGuest(t)
	l, e := openAt(t, 11)
	l.must(e, "create table t(a); create view v as select guest(1) as a; create table d(a default (guest(1)))",
		"create table fired(a); create trigger r after insert on fired begin select guest(1); end")
	if got := rowsOf(t, e, "select guest(1), a from v"); got != "7|7" {
		t.Errorf("a read returns %s", got)
	}
	isRefusal := func(err error) bool { return strings.Contains(fmt.Sprint(err), "function: guest") }
	first := len(l.entries)
	var want []string
	for _, write := range []string{
		"insert into t values (guest(1))", "insert into t select a from v", "insert into d default values",
		"insert into fired values (1)", "create index i on t(guest(a))", "create table c(a check (guest(a)))",
		"create table g(a, b as (guest(a)))", "insert into t values (1); select guest(1)",
	} {
		err := l.run(e, write).Err
		if want = append(want, fmt.Sprint(err)); !isRefusal(err) {
			t.Errorf("%s: %v", write, err)
		}
		if trial, err := l.try(t.Context(), e, write); err != nil || !isRefusal(trial.Result.Err) {
			t.Errorf("the trial of %s: %v, %v", write, trial, err)
		}
		x := l.begin(e)
		if _, err := x.try(write); !isRefusal(err) {
			t.Errorf("%s in a transaction: %v", write, err)
		}
		x.Kill(context.Canceled)
	}
	cancel()
	for i, r := range l.apply(openEngine(t, Config{}))[first:] {
		if got := fmt.Sprint(r.Err); got != want[i] {
			t.Errorf("a node without the extension gets %s instead of %s", got, want[i])
		}
	}
}

// Entries of version 10 keep the extension. After the switch, the objects that call it can be read and dropped.
func TestExtensionAcrossSwitch(t *testing.T) {
	registerGuest(t)
	l, e := openAt(t, 10)
	l.must(e, "create table t(a); create index i on t(guest(a)); insert into t values (guest(1))",
		"create table g(a, b as (guest(a))); insert into g values (1)")
	l.setExecution(model.Version{Number: 11, Library: sqlite.Newest})
	if err := l.run(e, "insert into t values (1)").Err; !strings.Contains(fmt.Sprint(err), "function: guest") {
		t.Errorf("a write to the index: %v", err)
	}
	if got := rowsOf(t, e, "select t.a, b from t, g"); got != "7|7" {
		t.Errorf("a read returns %s", got)
	}
	l.must(e, "drop index i; insert into t values (1)", "drop table g")
}
