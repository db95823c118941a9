package engine

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

const sqlManual, settingsManual = "../../../docs/sql.md", "../../../docs/reference.md"

// The manual's table of refused statements contains the exact error messages, and that of the settings contains each one with
// its default. With -rewrite, the messages are updated.
func TestManualTellsTheTruth(t *testing.T) {
	t.Parallel()
	limits, err := os.ReadFile(settingsManual)
	if err != nil {
		t.Fatal(err)
	}
	e := openEngine(t, Config{})
	l := newLog(t)
	l.bootstrap(nil)
	l.script("create table t(a); create virtual table f using fts5(x); create table auto(id integer primary key autoincrement); analyze")
	l.apply(e)
	run := func(sql string) error {
		if r := l.run(e, sql); r.Err != nil {
			return r.Err
		}
		return nil
	}
	count := checkRefusals(t, sqlManual, "What is refused", run) + checkRefusals(t, sqlManual, "Rare refusals", run)
	if count < 19 {
		t.Errorf("the tables have %d rows", count)
	}
	for name, fallback := range model.SettingDefaults {
		if name == model.SettingMaxRows || name == model.SettingMaxSteps || name == model.SettingMaxBytes {
			fallback = "off" // a write becomes a long one, which has no such limit, far below the default
		}
		if !model.IsLikeBlobs(name) && !strings.Contains(string(limits), "| `"+name+"` | "+cmp.Or(fallback, "empty")+" |") {
			t.Errorf("setting %s with its default %s is not in the manual", name, fallback)
		}
	}
}

// checkRefusals runs the statements of the table below a heading, and returns their number.
func checkRefusals(t *testing.T, page, heading string, run func(sql string) error) (count int) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, _ := strings.Cut(string(text), "\n## "+heading)
	table, tail, _ := strings.Cut(rest, "\n## ")
	row := regexp.MustCompile("(?m)^\\| `(.*?)` \\| ?(.*?) ?\\|$")
	written := row.ReplaceAllStringFunc(table, func(line string) string {
		cells := row.FindStringSubmatch(line)
		err := run(cells[1])
		count++
		if err == nil {
			t.Errorf("%s is not refused", cells[1])
			return line
		}
		if err.Error() != cells[2] && !*rewrite {
			t.Errorf("%s:\n got %s\nwant %s", cells[1], err, cells[2])
		}
		return "| `" + cells[1] + "` | " + err.Error() + " |"
	})
	if *rewrite {
		if err := os.WriteFile(page, []byte(head+"\n## "+heading+written+"\n## "+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return count
}
