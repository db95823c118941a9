package cli

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/rsqld/rsqld/db"
)

// TestHelp proves the texts of help, which are in testdata/help.
func TestHelp(t *testing.T) {
	datadriven.RunTest(t, "testdata/help", func(t *testing.T, d *datadriven.TestData) string {
		w := newWorld(strings.Fields(strings.TrimPrefix(d.FullCmd(), "rsqld"))...)
		if code := w.run(); code != 0 || w.err.String() != "" {
			t.Errorf("%s exits with %d: %s", d.Pos, code, w.err.String())
		}
		return w.out.String()
	})
}

// TestHelpWays proves that all forms of the help command and flag print the same text.
func TestHelpWays(t *testing.T) {
	for _, pair := range [][2]string{{"help sql", "sql --help"}, {"help sql", "sql -h"}, {"help sql", "sql -help"}, {"help", "--help"}, {"help", "-h"}} {
		a, b := newWorld(strings.Fields(pair[0])...), newWorld(strings.Fields(pair[1])...)
		if a.run() != 0 || b.run() != 0 || a.out.String() != b.out.String() || a.out.String() == "" {
			t.Errorf("%q and %q differ", pair[0], pair[1])
		}
	}
}

// TestVersion proves that the command and the flag print the version and the fingerprint.
func TestVersion(t *testing.T) {
	fingerprint := db.Fingerprint()
	last := fmt.Sprintf("\nexecution fingerprint %x\n", fingerprint[:8])
	for _, args := range []string{"version", "--version", "-version"} {
		w := newWorld(args)
		code, out := w.run(), w.out.String()
		if code != 0 || !strings.HasPrefix(out, fmt.Sprintf("rsqld %s", db.Version)) || !strings.HasSuffix(out, last) {
			t.Errorf("%s exits with %d: %q", args, code, out)
		}
	}
}

// TestSummaries proves that every command has a summary and a usage line.
func TestSummaries(t *testing.T) {
	for _, c := range commands() {
		if c.summary == "" || !strings.HasPrefix(usageLine(c), "rsqld ") {
			t.Errorf("%s has summary %q and usage %q", c.name, c.summary, usageLine(c))
		}
	}
}

// TestExamples proves that each command has examples that the program accepts.
func TestExamples(t *testing.T) {
	for _, c := range commands() {
		if len(examples[c.name]) == 0 {
			t.Errorf("%s has no example", c.name)
		}
		for _, example := range examples[c.name] {
			if err := parseDocumented(shellWord.FindAllString(example, -1)); err != nil {
				t.Errorf("rsqld %s: %v", example, err)
			}
		}
	}
}

func TestTimeAgo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for text, ago := range map[string]time.Duration{"5m": 5 * time.Minute, "1h30m": 90 * time.Minute, "2d": 48 * time.Hour, "-5m": 0, "never": 0, "5": 0} {
			got, err := (&restoreOptions{time: text}).target()
			if (err != nil) != (ago == 0) || err == nil && time.Since(got.Time) != ago {
				t.Errorf("--time %s selects %v, %v", text, got.Time, err)
			}
		}
	})
}
