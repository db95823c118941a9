package cli

import (
	"strings"
	"testing"
)

// The first restore of a file with ON DELETE actions asks about them, unless --yes or a setting has decided.
func TestFirstRestoreAsksAboutForeignKeys(t *testing.T) {
	o := newOperator(t, 0)
	acting := writeFile(t, t.TempDir(), "acting.sql",
		"create table p(id integer primary key); create table c(p references p on delete cascade);")
	plain := writeFile(t, t.TempDir(), "plain.sql",
		"create table p(id integer primary key); create table c(p references p);")
	for name, test := range map[string]struct {
		setting, args, answer string
		asks, restores        bool
	}{
		"no":     {args: acting, answer: "n", asks: true},
		"yes":    {args: acting, answer: "y", asks: true, restores: true},
		"script": {args: "--yes " + acting, restores: true},
		"plain":  {args: plain, restores: true},
		"off":    {setting: "off", args: acting, restores: true},
		"on":     {setting: "on", args: acting, restores: true},
	} {
		o.must("database create " + name)
		if test.setting != "" {
			o.must("set sql.foreign_keys." + name + "=" + test.setting)
		}
		w := o.answering("restore --database "+name+" "+test.args, strings.NewReader(test.answer+"\n"))
		code := w.run()
		tables, _ := o.must("sql --database " + name + " -c .tables")
		if (code == 0) != test.restores || (tables != "") != test.restores ||
			strings.Contains(w.err.String(), "actions run? [y/N]") != test.asks {
			t.Errorf("%s: exit code %d, tables %q: %s", name, code, tables, w.err.String())
		}
		if !test.restores {
			mustContain(t, w.err.String(), "`rsqld set sql.foreign_keys.no=off`, and restore again")
		}
	}
}
