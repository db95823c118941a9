package sqlite

import (
	"errors"
	"os"
	"testing"
)

// The zeros of an emptied log reach no backup or snapshot.
func TestFreezeWithEmptiedLog(t *testing.T) {
	path := tempFile(t)
	c := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, c, "create table t as select printf('%.50000c', 'x') a; begin; select count(*) from t")
	if err := errors.Join(os.Truncate(path+"-wal", 0), os.Truncate(path+"-wal", 1<<20)); err != nil {
		t.Fatal(err)
	}
	if _, err := Freeze(c, path, &memoryScratch{limit: 1 << 20}); !errors.Is(err, errEmptiedLog) {
		t.Errorf("got %v", err)
	}
}
