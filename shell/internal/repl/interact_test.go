package repl

import (
	"context"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/machine"
)

// TestPastedLines proves that pasted lines run one after the other, as in a script, and are one entry of the history.
func TestPastedLines(t *testing.T) {
	fake, out := newFake(), &transcript{}
	fake.prefix[""] = &answer{}
	shell := newShell(t, Options{Client: fake, Stderr: out})
	text := "select 1; select\n2;\r\n.changes on\r\nselect '3"
	if err := shell.Interact(t.Context(), &typist{lines: []string{text, ".show';", "^D"}, out: out}); err != nil {
		t.Fatal(err)
	}
	want := []string{"default: select 1; []", "default: select\n2; []", "default: select '3\n.show'; []"}
	if !reflect.DeepEqual(fake.seen, want) || shell.changes != "on" {
		t.Errorf("the shell sends %q, changes %v; want %q, on", fake.seen, shell.changes, want)
	}
	if !strings.Contains(out.String(), `[remembered "select 1; select\n2;\r\n.changes on\r\nselect '3\n.show';"]`) {
		t.Errorf("the history misses the text:\n%s", out)
	}
}

// Discarded text reaches only .edit: neither the history file nor .watch gets it, nor a statement that has already run.
func TestDiscardedText(t *testing.T) {
	machine.NeedsUnix(t, "sh and sed")
	t.Setenv("VISUAL", "sed -i.old -e s/typo/right/ -e 's/done/;/'")
	for typed, want := range map[string]string{
		"select 1; select typo,|'a |b'done|^C|.edit":    "select 1;|select right,\n'a \nb';",
		`delete from typo|\e`:                           "",
		"delete from typo|^C|.edit":                     "",
		`select typo done|\e`:                           "select right ;",
		`select 'a|\e|';`:                               "select 'a\n\\e\n';",
		"select 1;|select typo|^C|.watch 1 1":           "select 1;|select 1;",
		"select typo|^C|select 'typo';|.edit":           "select 'typo';|select 'right';",
		"select 2|^C|.edit":                             "",
		"delete from typo done|^C|^C|.tables x y|.edit": "delete from right ;",
	} {
		fake, out := newFake(), &transcript{}
		fake.prefix[""] = &answer{}
		var executed []string
		fake.onExecute = func(_ context.Context, request driver.Request) error {
			executed = append(executed, request.SQL)
			return nil
		}
		shell := newShell(t, Options{Client: fake, Stdout: out, Stderr: out})
		err := shell.Interact(t.Context(), &typist{lines: strings.Split(typed+"|^D", "|"), out: out})
		if got := strings.Join(executed, "|"); err != nil || got != want {
			t.Errorf("%q executes %q (%v), want %q", typed, got, err, want)
		}
		if regexp.MustCompile(`remembered.* typo`).MatchString(out.String()) {
			t.Errorf("%q stores discarded text:\n%s", typed, out.String())
		}
		if strings.Contains(want, "right") && !regexp.MustCompile(`remembered.*right`).MatchString(out.String()) {
			t.Errorf("%q does not store the edited text:\n%s", typed, out.String())
		}
	}
}

func TestReadOnlyIsOnlyAName(t *testing.T) {
	for sql, warns := range map[string]bool{
		"BEGIN TRANSACTION READONLY": true, "/* c */ begin deferred transaction Read_Only;": true,
		"begin transaction": false, "begin transaction nightly": false, "select 'begin transaction readonly'": false,
	} {
		fake, out := newFake(), &transcript{}
		fake.prefix[""] = &answer{}
		shell := newShell(t, Options{Client: fake, Stderr: out})
		err := shell.Script(t.Context(), "", strings.NewReader(sql))
		if err != nil || strings.Contains(out.String(), "warning: this transaction permits writes") != warns {
			t.Errorf("%s prints %q (%v)", sql, out.String(), err)
		}
	}
}

func TestUnterminated(t *testing.T) {
	for text, want := range map[string]string{
		"delete\nfrom t;":                        "delete\nfrom t",
		"delete\nfrom t; -- all":                 "delete\nfrom t",
		"delete\nfrom t; select 1;":              "delete\nfrom t",
		"delete\nfrom t;\n.tables":               "delete\nfrom t",
		"delete\nfrom t returning v\\G":          "delete\nfrom t returning v",
		"delete\nfrom t returning v;\\gx":        "delete\nfrom t returning v",
		"select\n'a;":                            "select\n'a;",
		"create trigger r begin\ndelete from t;": "create trigger r begin\ndelete from t;",
	} {
		if got := unterminated(text); got != want {
			t.Errorf("%q gives %q, want %q", text, got, want)
		}
	}
}
