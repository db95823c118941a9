package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// marks finds the values of TestNoDeletedValues. A value repeats its mark, so that each part of it has one.
var marks = regexp.MustCompile(`<\d{6}>`)

// No form of a backup contains a value that was deleted or replaced, and each has exactly the rows of the database.
func TestNoDeletedValues(t *testing.T) {
	t.Parallel()
	random, values := rand.New(rand.NewPCG(*workloadSeed, 0)), 0
	value := func() string {
		values++
		repetitions := []int{1, 1, 3, 20, 130, 500, 510, 1500}[random.IntN(8)]
		return fmt.Sprintf("'%s%s'", strings.Repeat(fmt.Sprintf("<%06d>", values), repetitions), "..."[:random.IntN(4)])
	}
	l, e := openAt(t, model.NewestVersion)
	l.must(e, `create table plain(k integer primary key, a, b); create index by_a on plain(a collate nocase);
		create index by_part on plain(substr(b, 1, 8)) where k % 2;
		create table keyed(k, a, b, primary key(a, k)) without rowid; create index by_b on keyed(b desc)`)
	for round := range 8 {
		var script []string
		for range 60 {
			table, key := []string{"plain", "keyed"}[random.IntN(2)], random.IntN(150)
			script = append(script, []string{
				fmt.Sprintf("replace into %s values(%d, %s, %s)", table, key, value(), value()),
				fmt.Sprintf("replace into %s values(%d, %s, %s)", table, key+1, value(), value()),
				fmt.Sprintf("update %s set b = %s where k = %d", table, value(), key),
				fmt.Sprintf("delete from %s where k between %d and %[2]d + %d", table, key, random.IntN(4)),
			}[random.IntN(4)])
		}
		l.must(e, strings.Join(script, ";"))
		if round == 5 {
			l.must(e, "analyze")
		}
	}
	l.must(e, "delete from plain where k % 3 = 0; delete from keyed where k % 3 = 0")
	const rows = "select k, a, b from plain union all select k, a, b from keyed"
	rowsIn := func(conn *sqlite.Conn) []string {
		list, err := model.QueryAll(conn, rows, func(row *sqlite.Stmt) string { return string(model.AppendRow(nil, row, 3)) })
		noError(t, err)
		return list
	}
	source := plainConn(t, e.file())
	want := rowsIn(source)
	present := make(map[string]bool)
	for _, mark := range marks.FindAllString(strings.Join(want, ""), -1) {
		present[mark] = true
	}
	remains := func(path string) (count int) {
		content, err := os.ReadFile(path)
		noError(t, err)
		for _, mark := range slices.CompactFunc(marks.FindAll(content, -1), bytes.Equal) {
			if !present[string(mark)] {
				count++
			}
		}
		return count
	}
	if remains(snapshotOf(t, e).Path()) == 0 {
		t.Fatalf("seed %d: the database has no deleted values, so this test shows nothing", *workloadSeed)
	}

	draft, err := e.Backup(t.Context(), func(BackupState) {})
	noError(t, err)
	copied, err := copiedBackup(t, e)
	noError(t, err)
	export, err := e.Export(t.Context(), func(BackupState) {})
	noError(t, err)
	for form, path := range map[string]string{
		"backup": savedFile(t, draft, draft.Bytes), "copy": savedFile(t, copied, copied.Bytes),
		"export": savedFile(t, export, export.Bytes),
	} {
		conn := plainConn(t, path)
		samples, err := model.QueryInt(conn, "select count(distinct idx) from sqlite_stat4 where tbl in ('plain', 'keyed')")
		noError(t, err)
		if count := remains(path); count > 0 || samples != 4 || !slices.Equal(rowsIn(conn), want) {
			t.Errorf("seed %d: the %s has %d deleted values and samples of %d indexes, or other rows",
				*workloadSeed, form, count, samples)
		}
		if got := pragmaOf(t, conn, "integrity_check"); got != "ok" {
			t.Errorf("seed %d: the %s is damaged: %s", *workloadSeed, form, got)
		}
	}
	noError(t, errors.Join(draft.Close(), copied.Close(), export.Close()))
}

// The samples of a renamed table still serve the planner, so a backup keeps them.
func TestSamplesOfRenamedTable(t *testing.T) {
	t.Parallel()
	l, e := openAt(t, model.NewestVersion)
	l.must(e, `create table former(a); create index by_a on former(a);
		with recursive n(i) as (select 1 union all select i + 1 from n where i < 500) insert into former select i % 50 from n`)
	l.must(e, "analyze")
	l.must(e, "alter table former rename to present")
	draft, err := e.Backup(t.Context(), func(BackupState) {})
	noError(t, err)
	const samples = "select count(*) from sqlite_stat4 where idx = 'by_a'"
	want, err := model.QueryInt(plainConn(t, e.file()), samples)
	noError(t, err)
	got, err := model.QueryInt(plainConn(t, savedFile(t, draft, draft.Bytes)), samples)
	noError(t, errors.Join(err, draft.Close()))
	if got != want || want == 0 {
		t.Errorf("the backup has %d of %d samples", got, want)
	}
}

// No backup contains a deleted coordinate of an R-tree, whatever its module and its columns.
func TestNoDeletedCoordinates(t *testing.T) {
	t.Parallel()
	const deleted = 1234567.0 // exact as a float32 too
	l, e := openAt(t, model.NewestVersion)
	for name, tree := range map[string]struct{ module, columns, values string }{
		"line":    {"rtree(id, a, b)", "id, a, b", "i, x, x"},
		"a box":   {"RTree(id, a, b, c, d, e, f, +note, +more)", "id, a, b, c, d, e, f, note", "i, x, x, i, i, x, x, i"},
		"whole":   {"rtree_i32(id, a, b, c, d)", "id, a, b, c, d", "i, i, i, x, x"},
		"polygon": {"geopoly(note)", "rowid, _shape", "i, format('[[0,0],[%d,0],[0,%d],[0,0]]', x, i)"},
	} {
		l.must(e, fmt.Sprintf(`create virtual table [%s] using %s;
			with recursive n(i) as (select 1 union all select i + 1 from n where i < 500)
			insert into [%[1]s](%[3]s) select %s from (select i, iif(i %% 3, i, %d) x from n);
			delete from [%[1]s] where rowid %% 3 = 0`, name, tree.module, tree.columns, tree.values, int(deleted)))
	}
	rowsIn := func(path string) (all []string) {
		conn := plainConn(t, path)
		for _, name := range []string{"line", "a box", "whole", "polygon"} {
			rows, err := model.QueryAll(conn, "select * from ["+name+"]", func(row *sqlite.Stmt) string {
				return string(model.AppendRow(nil, row, row.ColumnCount()))
			})
			noError(t, err)
			all = append(all, rows...)
		}
		return append(all, pragmaOf(t, conn, "integrity_check"))
	}
	remains := func(path string) (count int) {
		content, err := os.ReadFile(path)
		noError(t, err)
		for _, bits := range []uint32{deleted, math.Float32bits(deleted)} {
			count += bytes.Count(content, binary.BigEndian.AppendUint32(nil, bits))
		}
		return count
	}
	backup, err := e.Backup(t.Context(), func(BackupState) {})
	noError(t, err)
	path := savedFile(t, backup, backup.Bytes)
	if count := remains(path); count > 0 || !slices.Equal(rowsIn(path), rowsIn(e.file())) {
		t.Errorf("the backup has %d deleted coordinates, or other rows", count)
	}
	noError(t, backup.Close())
}
