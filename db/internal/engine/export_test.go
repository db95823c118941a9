package engine

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"testing"
)

// An export has the bytes of a backup, which is cleaned in a file of its own, and does not change the database.
func TestExport(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 3)
	l.must(e, `create table gone(a); insert into gone values(zeroblob(300000));
		create table t(a); insert into t values(1), (1), (randomblob(200000)); drop table gone;
		create index i on t("b"); create unique index u on t(a) where "b" is null; alter table t add b`)
	x, err := e.Export(t.Context(), func(BackupState) {})
	noError(t, err)
	got, err := io.ReadAll(io.NewSectionReader(x, 0, x.Bytes+1))
	warnings := x.Warnings
	noError(t, errors.Join(err, x.Close()))

	b, err := e.RepairedBackup(t.Context(), func(BackupState) {})
	noError(t, err)
	want, err := os.ReadFile(b.Path())
	noError(t, errors.Join(err, b.Close()))
	if !bytes.Equal(got, want) || bytes.Contains(got, []byte("_rsqld")) {
		t.Errorf("the export of %d bytes differs from the backup of %d", len(got), len(want))
	}
	if len(warnings) != 2 || !slices.Equal(warnings, b.Warnings) {
		t.Errorf("the warnings are %q, want %q", warnings, b.Warnings)
	}
}
