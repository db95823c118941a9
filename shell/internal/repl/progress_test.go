package repl

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// TestKeepShowing proves that a step that reports nothing is shown at least every five seconds.
func TestKeepShowing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := newProgress(&out, false, time.Now, "restore", 0)
		p.updateStage("checking")
		stop := p.keepShowing()
		time.Sleep(13 * time.Second)
		stop()
		if want := "restore: checking, 4s\nrestore: checking, 8s\nrestore: checking, 12s\n"; out.String() != want {
			t.Errorf("it shows %q", &out)
		}
	})
}

func TestDescribeProgress(t *testing.T) {
	for want, p := range map[string]driver.Progress{
		"trying, 1,200,000 steps": {Stage: "trying", Done: 1_200_000, Unit: "steps"},
		"executing, 25 %":         {Stage: "executing", Done: 1, Total: 4},
		"executing, 99 %":         {Stage: "executing", Done: 5, Total: 4},
	} {
		if got := describeProgress(p); got != want {
			t.Errorf("%+v is shown as %q", p, got)
		}
	}
}
