package sqlite

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"modernc.org/libc"
	modernc "modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"
	"modernc.org/sqlite/vtab"
)

var extended atomic.Pointer[libc.TLS]

func noteExtended(tls *libc.TLS, _, _, _ uintptr) int32 {
	extended.Store(tls)
	return lib.SQLITE_OK
}

// An extension of the process reaches readers and the writers of earlier execution versions, and no others. That also
// holds if the program has emptied the list of extensions, so that its own is the first.
func TestPlainWrites(t *testing.T) {
	path, tls := tempFile(t), libc.NewTLS()
	defer tls.Close()
	mustOpen(t, path, WriterOptions(NewClock()))
	lib.Xsqlite3_reset_auto_extension(tls)
	lib.Xsqlite3_auto_extension(tls, pointer(noteExtended))
	defer lib.Xsqlite3_cancel_auto_extension(tls, pointer(noteExtended))
	for _, plain := range []bool{false, true, false} {
		for _, o := range []Options{ReaderOptions(), WriterOptions(NewClock()), PrivateOptions(NewClock())} {
			o.PlainWrites = plain
			extended.Store(nil)
			c := mustOpen(t, path, o)
			if got, want := extended.Load() == c.tls, !plain || !o.isWriter; got != want {
				t.Errorf("plain: %t, writer: %t, extended: %t", plain, o.isWriter, got)
			}
		}
	}
}

// unusableModule is a module of virtual tables that only needs to be listed.
type unusableModule struct{ vtab.Module }

// runRegistrations registers all that package modernc.org/sqlite offers for the whole process. It prints what a
// connection of that package and one of this package have of it.
func runRegistrations() error {
	hooks := 0
	modernc.RegisterConnectionHook(func(modernc.ExecQuerierContext, string) error { hooks++; return nil })
	modernc.MustRegisterCollationUtf8("guest", strings.Compare)
	modernc.MustRegisterScalarFunction("guest", 0, func(*modernc.FunctionContext, []driver.Value) (driver.Value, error) {
		return nil, nil
	})
	if err := vtab.RegisterModule(nil, "guest", unusableModule{}); err != nil {
		return err
	}
	const count = `SELECT count(*) FROM (SELECT name FROM pragma_function_list UNION ALL SELECT name FROM pragma_module_list
		UNION ALL SELECT name FROM pragma_collation_list) WHERE name = 'guest'`
	c, err := Open(":memory:", Options{Create: true})
	if err != nil {
		return err
	}
	found, err := c.queryText(count)
	if err != nil {
		return err
	}
	fmt.Printf("ours %s %d, ", found, hooks)
	own, err := sql.Open("sqlite", ":memory:")
	if err == nil {
		err = own.QueryRow(count).Scan(&found)
	}
	fmt.Printf("own %s %d", found, hooks)
	return err
}

// The functions, collations, modules and connection hooks of modernc.org/sqlite reach no connection of this package.
func TestRegistrationsOfDriver(t *testing.T) {
	if got := child(t, "registrations"); got != "ours 0 0, own 3 1" {
		t.Errorf("the connections have %q", got)
	}
}
