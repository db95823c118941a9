package repl

import (
	"context"
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// showProgress returns a context whose requests show their progress on stderr if they take long. The caller calls clear before
// it prints anything else.
func (s *Shell) showProgress(ctx context.Context) (_ context.Context, clear func()) {
	p := newProgress(s.Stderr, s.Live, time.Now, "running", 0)
	return driver.WithProgress(ctx, func(now driver.Progress) { p.updateStage(describeProgress(now)) }), p.clear
}

func describeProgress(p driver.Progress) string {
	const most = 99 // the total is an estimate
	stage := visibleText(p.Stage, "")
	if p.Total > 0 {
		return fmt.Sprintf("%s, %.0f %%", stage, min(most, 100*float64(p.Done)/float64(p.Total)))
	}
	return fmt.Sprintf("%s, %s %s", stage, thousands(p.Done), visibleText(p.Unit, ""))
}
