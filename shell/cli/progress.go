package cli

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/archive"
)

// progressInterval is the time between two lines of progress.
const progressInterval = 2 * time.Second

// stageProgress prints what a long command is doing. It has a clock of its own, because a single step can take minutes.
type stageProgress struct {
	stage atomic.Pointer[string]
	// stop returns after the last line. It may be called repeatedly.
	stop func()

	mu     sync.Mutex // guards output
	output io.Writer
}

func startProgress(w io.Writer, stage string) *stageProgress {
	p := &stageProgress{output: w}
	p.set(stage)
	quit := make(chan struct{})
	var printing sync.WaitGroup
	printing.Go(func() {
		for began := time.Now(); ; {
			select {
			case <-time.After(progressInterval):
				p.printf("%s (%v)\n", *p.stage.Load(), time.Since(began).Round(time.Second))
			case <-quit:
				return
			}
		}
	})
	p.stop = sync.OnceFunc(func() {
		close(quit)
		printing.Wait()
	})
	return p
}

func (p *stageProgress) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.output, format, args...)
}

func (p *stageProgress) set(stage string) { p.stage.Store(&stage) }

func (p *stageProgress) objects(done archive.Progress) {
	stage := fmt.Sprintf("%d of %d objects were read", done.Objects, done.Total)
	if done.Index > 0 {
		stage += fmt.Sprintf(", at entry %d", done.Index)
	}
	p.set(stage)
}
