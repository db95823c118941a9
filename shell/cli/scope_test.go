package cli

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/sqltext"
)

// operands contains the arguments without which a command or an action is refused.
var operands = map[string]string{
	"sql": "-c values(1)", "bench": "--duration 50ms --clients 1", "backup": "new.sqlite", "restore": "old.sql --yes",
	"user add": "ann", "user set": "ann", "user token": "ann", "user tokens": "ann", "user revoke": "ann", "user remove": "ann",
	"database create": "shop", "database drop": "shop --yes", "database limit": "shop 1GiB", "token revoke": "abcd",
	"archive list": "$ARCHIVE", "archive verify": "$ARCHIVE", "archive restore": "$ARCHIVE",
}

// flagValues contains the values of the flags that do not take 7, or a word of their list.
var flagValues = map[string]string{
	"role": "read", "ttl": "1h", "max-size": "2GiB", "time": "5m", "duration": "80ms", "command": "values(2)", "since": "5m",
}

// laterFlags contains the flags that act only on rows, errors or files, in situations that the tests of their command set up.
var laterFlags = map[string]string{
	"sql": "format csv keep-going", "backup": "force",
	"archive list":    "epoch",
	"archive verify":  "epoch accept-gaps-before work",
	"archive restore": "time index epoch output data work into allow-suspect same-owner database",
}

// TestEachOptionCounts gives each flag to each action of each client command. It must change the requests or the output,
// or be refused.
func TestEachOptionCounts(t *testing.T) {
	for _, c := range commands() {
		flags, _ := c.flags()
		actions := c.actions
		if actions == nil || strings.HasPrefix(c.args, "[") {
			actions = append([]string{""}, actions...)
		}
		for _, action := range actions {
			name := strings.TrimSpace(c.name + " " + action)
			var ignored []string
			flags.VisitAll(func(flag *pflag.Flag) {
				if !isClient(flags) || isConnectionFlag(flag) || flag.Name == "yes" {
					return // see TestSelection; and an action that never asks obeys --yes
				}
				line := name + " " + operands[name]
				if observe(t, line+" "+sampleOf(flag)) == observe(t, line) {
					ignored = append(ignored, flag.Name)
				}
			})
			if got := strings.Join(ignored, " "); got != laterFlags[name] {
				t.Errorf("%s accepts %q without an effect, want %q: see onlyWith", name, got, laterFlags[name])
			}
		}
	}
}

func sampleOf(flag *pflag.Flag) string {
	value := cmp.Or(flag.NoOptDefVal, flagValues[flag.Name], "7")
	if words, is := flag.Value.(*choice); is {
		value = words.words[len(words.words)-1]
	}
	return "--" + flag.Name + "=" + value
}

// randomText matches new keys, ids and the names of temporary tables.
var randomText = regexp.MustCompile(`[\w-]{16,}`)

// observe runs a command in an empty directory against a fake cluster, and returns all that it sends and prints.
func observe(t *testing.T, line string) (seen string) {
	dir := t.TempDir()
	t.Chdir(dir)
	writeFile(t, dir, "old.sql", "create table t(a);")
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(strings.Fields(strings.ReplaceAll(line, "$ARCHIVE", fileURL(dir)))...)
		w.logins, w.cluster.answer = "logins", benchWorld().cluster.answer
		w.cluster.rows = map[string][][]any{"survey": {{`{"well":true}`}}}
		code := w.run()
		seen = fmt.Sprint(code, w.target, w.cluster.control, w.out.String(), w.err.String())
		for _, request := range w.cluster.seen {
			seen += string(request.Level) + sqltext.First(request.SQL).Text + " "
		}
	})
	return randomText.ReplaceAllString(strings.NewReplacer(dir, "", filepath.ToSlash(dir), "").Replace(seen), "")
}

func TestVariableOfOtherAction(t *testing.T) {
	for line, want := range map[string]string{"user revoke ann": "user revoke ann", "user token ann": "user token ann role=read label=x"} {
		w := newWorld(strings.Fields(line)...)
		w.variables["RSQLD_ROLE"], w.variables["RSQLD_LABEL"] = "read", "x"
		if w.output(t, 0); !slices.Equal(w.cluster.control, []string{want}) {
			t.Errorf("%s sends %q", line, w.cluster.control)
		}
	}
}
