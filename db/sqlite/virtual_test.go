package sqlite

import (
	"reflect"
	"strings"
	"testing"

	lib "modernc.org/sqlite/lib"
)

// virtualFields lists all fields in which SQLite's modules keep the state of a table. Each field is set when the table
// is opened, is read again after a rollback, has no effect on written data, or is reset in virtual.go.
var virtualFields = map[reflect.Type]string{
	reflect.TypeFor[lib.TFts5Config](): `db pGlobal zDb zName nCol azCol abUnindexed nPrefix aPrefix eContent bContentlessDelete
		bContentlessUnindexed zContent zContentRowid bColumnsize bTokendata bLocale eDetail zContentExprlist t bLock iVersion iCookie
		pgsz nAutomerge nCrisisMerge nUsermerge nHashSize zRank zRankArgs bSecureDelete nDeleteMerge bPrefixInsttoken pzErrmsg`,
	reflect.TypeFor[lib.TFts5Index](): `pConfig zDataTbl nWorkUnit pHash nPendingData iWriteRowid bDelete nContentlessDelete
		nPendingRow rc flushRc pReader pWriter pDeleter pIdxWriter pIdxDeleter pIdxSelect pIdxNextSelect nRead pDeleteFromIdx
		pDataVersion iStructVersion pStruct`,
	reflect.TypeFor[lib.TFts5Storage]():   "pConfig pIndex bTotalsValid nTotalRow aTotalSize pSavedRow aStmt",
	reflect.TypeFor[lib.TFts5FullTable](): "p pStorage pGlobal pSortCsr iSavepoint",
	reflect.TypeFor[lib.TFts5Table]():     "base pConfig pIndex",
	reflect.TypeFor[lib.TRtree](): `base db iNodeSize nDim nDim2 eCoordType nBytesPerCell inWrTrans nAux nAuxNotNull iDepth zDb zName
		zNodeName nBusy nRowEst nCursor nNodeRef zReadAuxSql pDeleted pNodeBlob pWriteNode pDeleteNode pReadRowid pWriteRowid
		pDeleteRowid pReadParent pWriteParent pDeleteParent pWriteAux aHash`,
}

// Another version of SQLite may keep more state of a table in memory. Before adding a new field to virtualFields, check
// whether a rollback or another connection can make its value stale.
func TestVirtualFields(t *testing.T) {
	for structure, known := range virtualFields {
		fields := strings.Fields(known)
		if structure.NumField() != len(fields) {
			t.Errorf("%v has %d fields, want %d", structure, structure.NumField(), len(fields))
		}
		for i := range min(structure.NumField(), len(fields)) {
			if name := structure.Field(i).Name[1:]; name != fields[i] {
				t.Errorf("field %d of %v is %s, want %s", i, structure, name, fields[i])
			}
		}
	}
}

// The integrity check of a reader's full-text table succeeds after another connection has written the table.
func TestFullTextIntegrityOfReader(t *testing.T) {
	path := tempFile(t)
	writer := mustOpen(t, path, WriterOptions(NewClock()))
	mustExec(t, writer, "CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES ('one'), ('two')")
	reader := mustOpen(t, path, ReaderOptions())
	for _, write := range []string{"SELECT 1", "INSERT INTO f VALUES ('three')", "DELETE FROM f WHERE rowid = 1", "INSERT INTO f(f) VALUES ('optimize')"} {
		mustExec(t, writer, write)
		if got := ask(t, reader, "PRAGMA integrity_check"); got != "ok" {
			t.Errorf("after %s: %s", write, got)
		}
	}
}

// A full-text table can be written, whatever a user has attached to its shadow tables.
func TestFullTextWithAttachments(t *testing.T) {
	for _, attachment := range []string{
		"CREATE TABLE c(p REFERENCES f_data)",
		"CREATE TABLE c(p, q, FOREIGN KEY(p, q) REFERENCES f_idx)",
		"CREATE INDEX i ON f_data(length(block))",
	} {
		c := inMemory(t)
		mustExec(t, c, "PRAGMA foreign_keys=on; CREATE VIRTUAL TABLE f USING fts5(a);"+attachment+`;
			CREATE TABLE u(a UNIQUE); BEGIN;
			INSERT INTO f VALUES ('one'); SAVEPOINT s; INSERT INTO f VALUES ('one two')`)
		if c.Exec("INSERT INTO u VALUES (1), (1)") == nil {
			t.Fatal("a duplicate is accepted")
		}
		mustExec(t, c, "INSERT INTO f(f) VALUES ('optimize'); COMMIT")
		if got := ask(t, c, "SELECT count(*) FROM f('one')") + ask(t, c, "PRAGMA integrity_check"); got != "2ok" {
			t.Errorf("%s: %s", attachment, got)
		}
	}
}
