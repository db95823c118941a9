//go:build verify

package standins

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Where a stand-in cannot know what a program needs, it works, warns once, and lets the operator choose.
func TestWarnings(t *testing.T) {
	const (
		keys, recursion   = "PRAGMA foreign_keys", "PRAGMA recursive_triggers"
		version, triggers = "RSQLD_MODERNC_VERSION=", "RSQLD_RECURSIVE_TRIGGERS="
	)
	program := filepath.Join(t.TempDir(), "calls")
	run(t, "calls", []string{"CGO_ENABLED=0"}, "go", "build", "-trimpath", "-tags", "libsqlite3", "-o", program)
	file := filepath.Join(t.TempDir(), "a.db")
	t.Setenv("RSQLD_FILES", file+"="+fmt.Sprintf(startCluster(t), "default"))
	t.Setenv("RSQLD_RECURSIVE_TRIGGERS", "off")
	for _, c := range []struct{ variable, driver, keys, query, want, warning string }{
		{"", "sqlite3", "", "SELECT 7", "7", "ignores the build tag libsqlite3"},
		{"", "sqlite", "_fk=1", keys, "1", "_fk is obeyed"},
		{"", "sqlite", "_fk=0&_pragma=foreign_keys(1)", keys, "0", "_fk is obeyed"},
		{"", "sqlite", "_time_integer_format=unix", keys, "0", "_time_integer_format is obeyed"},
		{"", "sqlite", "_fk=1&_pragma=foreign_keys(1)&_query_only=0&_busy_timeout=9000", keys, "1", ""},
		{version + "v1.40.1", "sqlite", "_fk=1", keys, "0", ""},
		{"", "sqlite", "", "SELECT x''", "[]byte(nil)", "an empty blob"},
		{version + "v1.61.1", "sqlite", "_fk=1", "SELECT x''", "[]byte(nil)", ""},
		{version + "v1.64.0", "sqlite", "", "SELECT x''", "[]byte{}", ""},
		{triggers, "sqlite", "", recursion, "0", "sql.recursive_triggers=on"},
		{triggers, "sqlite", "_pragma=recursive_triggers(1)", recursion, "1", ""},
		{triggers + "on", "sqlite", "", recursion, "1", ""},
		{triggers + "off", "sqlite", "", recursion, "0", ""},
		{triggers + "maybe", "sqlite", "", recursion, "", "use on or off"},
	} {
		var log strings.Builder
		command := exec.CommandContext(t.Context(), program, "open", c.driver, file+"?"+c.keys, c.query, c.query)
		command.Env, command.Stderr = append(os.Environ(), strings.Fields(c.variable)...), &log
		out, err := command.Output()
		if string(out) != c.want+c.want || strings.Count(log.String(), c.warning) != 1 {
			t.Errorf("%+v: got %s, %v, and the log %q", c, out, err, &log)
		}
	}
}
