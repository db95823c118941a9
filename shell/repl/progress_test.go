package repl

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
