package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// progress counts the events of go test -json that are written to it. The longest packages begin first, so minutes can
// pass before gotestsum reports one.
type progress struct {
	total           int // packages
	packages, tests atomic.Int64
	incomplete      []byte // the beginning of the next event
}

func (p *progress) Write(events []byte) (int, error) {
	all := append(p.incomplete, events...)
	end := bytes.LastIndexByte(all, '\n') + 1
	for line := range bytes.Lines(all[:end]) {
		// Output cannot look like a key, because its quotation marks are escaped.
		switch has := func(key string) bool { return bytes.Contains(line, []byte(key)) }; {
		case !has(`"Action":"pass"`) && !has(`"Action":"fail"`):
		case has(`"Test":`):
			p.tests.Add(1)
		default:
			p.packages.Add(1)
		}
	}
	p.incomplete = all[end:]
	return len(events), nil
}

// show prints the counts every ten seconds until stop is called.
func (p *progress) show(to io.Writer) (stop func()) {
	began, over := time.Now(), make(chan struct{})
	var printing sync.WaitGroup
	printing.Go(func() {
		for tick := time.Tick(10 * time.Second); ; {
			select {
			case <-tick:
				seconds := int(time.Since(began).Seconds())
				fmt.Fprintf(to, "[%d:%02d] %v\n", seconds/60, seconds%60, p)
			case <-over:
				return
			}
		}
	})
	return func() {
		close(over)
		printing.Wait()
	}
}

func (p *progress) String() string {
	if p.tests.Load() == 0 {
		return "compiling, or running the first test"
	}
	return fmt.Sprintf("%d tests and %d of %d packages are done", p.tests.Load(), p.packages.Load(), p.total)
}
