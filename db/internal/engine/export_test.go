package engine

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// An export has all rows and correct indexes. It lacks a unique index that the rows violate, and does not change the
// database.
func TestExport(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, 3)
	l.must(e, `create table gone(a); insert into gone values(zeroblob(300000));
		create table t(a); insert into t values(1), (1), (randomblob(200000)); drop table gone;
		create index i on t("b"); create unique index u on t(a) where "b" is null; alter table t add b`)
	x, err := e.Export(t.Context(), func(BackupState) {})
	noError(t, err)
	if len(x.Warnings) != 2 || !strings.Contains(x.Warnings[1], "run: CREATE UNIQUE INDEX u") {
		t.Errorf("the warnings are %q", x.Warnings)
	}
	conn := plainConn(t, savedFile(t, x, x.Bytes+1))
	const state = `select (select * from pragma_integrity_check) || (select count(*) from t) || group_concat(name)
		from sqlite_schema`
	got, err := model.QueryAll(conn, state, func(row *sqlite.Stmt) string { return row.ColumnText(0) })
	noError(t, errors.Join(err, x.Close()))
	if got[0] != "ok3t,i" {
		t.Errorf("the check, the rows and the objects are %s", got)
	}
	if left, err := model.QueryInt(plainConn(t, e.file()), "select count(*) from sqlite_schema where name = 'u'"); left != 1 {
		t.Errorf("the database has lost its index: %v", err)
	}
}
