package restorefile

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// plainFile returns a file in the format of an upload, which plain SQLite has created with sql.
func plainFile(t *testing.T, sql string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "plain.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	if err == nil {
		err = errors.Join(conn.Exec("pragma auto_vacuum=2; pragma synchronous=off;"+sql), conn.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// accepted returns the warnings about a file that the client and the leader accept. The checks must leave no trace.
func accepted(t *testing.T, sql string) string {
	t.Helper()
	r, err := PrepareRestore(t.Context(), plainFile(t, sql), filepath.Join(t.TempDir(), "prepared"))
	if err == nil {
		err = CheckRestorable(t.Context(), r.Path, model.Newest())
	}
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	if sum, _, err := files.HashFile(t.Context(), r.Path); err != nil || sum != r.SHA256 {
		t.Errorf("the check has changed the file: %v", err)
	}
	if left, err := filepath.Glob(r.Path + "?*"); err != nil || len(left) > 0 {
		t.Errorf("the checks have left %v: %v", left, err)
	}
	return strings.Join(r.Warnings, "\n")
}

const (
	searchTables = `create table search_content(id integer primary key, body); create table search_rows(a);
		create virtual table search using fts5(body, content=search_content, content_rowid=id);`
	searchTrigger = `create trigger indexing after insert on search_content
		begin insert into search(rowid, body) values (new.id, new.body); end;
		insert into search_content(body) values ('hello');`
)

func TestTriggerOnContent(t *testing.T) {
	t.Parallel()
	path := plainFile(t, searchTables+searchTrigger)
	_, atClient := PrepareRestore(t.Context(), path, path+".prepared")
	for _, err := range []error{atClient, CheckRestorable(t.Context(), path, model.Newest())} {
		if !errors.Is(err, model.ErrNotRestorable) {
			t.Fatalf("the error is %v", err)
		}
		_, remedy, _ := strings.Cut(err.Error(), "\n")
		const findsBoth = `insert into search_rows_(body) values ('hello again');
			create table found(n check (n = 2)); insert into found select count(body) from search('hello')`
		if warnings := accepted(t, searchTables+searchTrigger+remedy+findsBoth); warnings != "" {
			t.Errorf("after the remedy: %s", warnings)
		}
	}
}

func TestSchemaThatWriterCannotUse(t *testing.T) {
	t.Parallel()
	for _, sql := range []string{
		"create virtual table r using rtree(id, a, b); create trigger g after insert on r_node begin select 1; end",
		"create table t(a); pragma writable_schema=on; create index sqlite_autoindex__rsqld_members_1 on t(a)",
	} {
		err := CheckRestorable(t.Context(), plainFile(t, sql), model.Newest())
		if !errors.Is(err, model.ErrNotRestorable) || !strings.Contains(err.Error(), "drop that object") {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

func TestNames(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ sql, warning string }{
		{searchTables, `"search_content" is read-only`},
		{"create table t(Stra\xdfe)", `table "t" is not UTF-8`},
		{"create table c(a references _rsqld_meta(applied_index))", "without this foreign key"},
		{`create table pragma_table_list(a); create table pragma_page_count(a); create table pragma_quick_check(a);
			create table pragma_foreign_key_list(a); create view pragma_foreign_key_check as select 1`, ""},
	} {
		if got := accepted(t, test.sql); !strings.Contains(got, test.warning) || test.warning == "" && got != "" {
			t.Errorf("%s: the warnings are %q", test.sql, got)
		}
	}
}
