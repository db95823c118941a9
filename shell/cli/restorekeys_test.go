package cli

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

const actingSQL = "create table p(id integer primary key); create table c(p references p on delete cascade);"

// fileOf returns a file that a program with a version of SQLite has written. 0 means the version of rsqld.
func fileOf(t *testing.T, script string, version uint32) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "app.db")
	conn, err := sqlite.Open(path, sqlite.Options{Create: true})
	noError(t, err)
	noError(t, errors.Join(conn.Exec(script), conn.Close()))
	content, err := os.ReadFile(path)
	noError(t, err)
	if version != 0 {
		binary.BigEndian.PutUint32(content[96:], version)
	}
	return writeFile(t, t.TempDir(), "app.db", string(content))
}

// Another program's file with ON DELETE actions needs a setting or an answer, for which --yes does not count.
func TestRestoreAsksAboutForeignKeys(t *testing.T) {
	o := newOperator(t, 0)
	acting := writeFile(t, t.TempDir(), "acting.sql", actingSQL)
	commented := writeFile(t, t.TempDir(), "commented.sql", "-- rsqld gets this schema\n"+actingSQL)
	plain := writeFile(t, t.TempDir(), "plain.sql",
		"create table p(id integer primary key); create table c(p references p);")
	incremental := fileOf(t, "pragma auto_vacuum=incremental;"+actingSQL, 3_040_001)
	for name, test := range map[string]struct {
		setting, args, answer    string
		isFilled, asks, restores bool
	}{
		"no":          {args: acting, answer: "n", asks: true},
		"yes":         {args: acting, answer: "y", asks: true, restores: true},
		"filled":      {args: acting, answer: "n", isFilled: true, asks: true},
		"script":      {args: "--yes " + acting},
		"again":       {args: "--yes " + acting, isFilled: true},
		"commented":   {args: "--yes " + commented},
		"file":        {args: "--yes " + fileOf(t, actingSQL, 0)},
		"incremental": {args: "--yes " + incremental},
		"typed":       {args: incremental, answer: "n", isFilled: true, asks: true},
		"plain":       {args: "--yes " + plain, restores: true},
		"off":         {setting: "off", args: acting, restores: true},
		"on":          {setting: "on", args: "--yes " + incremental, restores: true},
	} {
		o.must("database create " + name)
		if test.setting != "" {
			o.must("set sql.foreign_keys." + name + "=" + test.setting)
		}
		if test.isFilled {
			o.must("sql --database " + name + ` -c "create table t(x)"`)
		}
		w := o.answering("restore --database "+name+" "+test.args, strings.NewReader(test.answer+"\n"))
		code := w.run()
		tables, _ := o.must("sql --database " + name + " -c .tables")
		if (code == 0) != test.restores || strings.Contains(tables, "p") != test.restores ||
			strings.Contains(w.err.String(), "actions run? [y/N]") != test.asks {
			t.Errorf("%s: exit code %d, tables %q: %s", name, code, tables, w.err.String())
		}
		if !test.restores {
			mustContain(t, w.err.String(), "`rsqld set sql.foreign_keys."+name+"=off`, and restore again")
		}
	}
	o.must("set sql.foreign_keys=off")
	o.must("restore --yes --database script " + acting)
}

// A script restores each backup and dump of a cluster without a setting, also after an editor has saved it.
func TestOwnFilesNeedNoSetting(t *testing.T) {
	o := newOperator(t, 0)
	o.must(`sql -c "` + actingSQL + `"`)
	dump, _ := o.must("dump")
	tables, _ := o.must("dump --table c")
	backup, _ := o.must("backup -")
	quick, _ := o.must("backup --quick -")
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	_, err := packer.Write([]byte(backup))
	noError(t, errors.Join(err, packer.Close()))
	for name, content := range map[string]string{
		"dump": dump, "tables": tables, "backup": backup, "quick": quick, "packed": packed.String(),
		"windows": "\ufeff" + strings.ReplaceAll(dump, "\n", "\r\n"), "titled": "\n-- before the move\n" + dump,
	} {
		o.must("database create " + name)
		o.must("restore --yes --database " + name + " " + writeFile(t, t.TempDir(), name, content))
		o.prints("sql --database "+name+` -c "select count(*) from c"`, "0\n")
	}
}
