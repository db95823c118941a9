//go:build !windows

package process

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

// restore replaces the content with a recent backup and records both. The backup is recorded as a transaction that
// reads all lists. The restore is recorded as one that begins a new epoch and appends the values in the file to new
// lists.
func (a *appenders) restore(f *faults) {
	path := filepath.Join(f.t.TempDir(), "backup.sqlite")
	backup := a.record("backup")
	if printed, code := f.pick().subcommand("backup", "--database", a.database, path); code != 0 {
		f.t.Logf("backup: %s", printed)
		backup.Outcome = history.Aborted
		return
	}
	a.end(backup, nil)
	a.contents(backup, fileLists(f.t, path))
	f.count("backups")
	<-time.After(time.Duration(f.draw(1000)) * time.Millisecond)

	a.restores++
	r := a.record("restore")
	r.epoch = int64(1 + a.restores)
	a.alter(path, r.epoch)
	r.Operations = append(r.Operations, history.Operation{Kind: history.Append, Key: "epoch", Value: r.epoch})
	for name, list := range a.lists(fileLists(f.t, path)) {
		for _, value := range list {
			if name != "epoch" {
				r.Operations = append(r.Operations, history.Operation{Kind: history.Append, Key: name, Value: value})
			}
		}
	}
	printed, code := f.pick().subcommand("restore", "--database", a.database, "--yes", path)
	if code != 0 {
		f.t.Logf("restore: %s", printed)
		r.Outcome = history.Unknown
		return
	}
	a.end(r, nil)
	f.count("restores")
}

// fileLists returns the rows of allLists in a database file.
func fileLists(t *testing.T, path string) (rows [][]any) {
	t.Helper()
	for _, row := range fileRows(t, path, allLists) {
		name, list, _ := strings.Cut(row, "|")
		rows = append(rows, []any{name, list})
	}
	return rows
}

// alter begins an epoch in a database file, and deletes the lists that the clients no longer use.
func (a *appenders) alter(path string, epoch int64) {
	a.t.Helper()
	statements := []string{fmt.Sprintf("insert into epoch values(%d)", epoch)}
	for form, f := range listForms {
		oldest := a.oldest(form)
		switch f.name {
		case "text":
			statements = append(statements, fmt.Sprintf("delete from list where k < %d", oldest))
		case "rows":
			statements = append(statements, fmt.Sprintf("delete from element where id > 0 and k < %d", oldest))
		case "columns":
			for _, name := range fileRows(a.t, path, fmt.Sprintf("select name from sqlite_schema where name glob 'c[0-9]*' and substr(name, 2) + 0 < %d", oldest)) {
				statements = append(statements, "drop table "+name)
			}
		}
	}
	conn, err := sqlite.Open(path, sqlite.Options{})
	if err != nil {
		a.t.Fatal(err)
	}
	defer conn.Close()
	for _, sql := range statements {
		if err := conn.Exec(sql); err != nil {
			a.t.Fatal(err)
		}
	}
}
