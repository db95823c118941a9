package repl

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

// Intervals between two progress messages: on a terminal, and elsewhere.
const (
	liveEvery = 200 * time.Millisecond
	lineEvery = 4 * time.Second
	// idleEvery is the interval at which keepShowing looks whether a message is due.
	idleEvery = 500 * time.Millisecond
)

// progress reports the progress of long operations on stderr: on a terminal in one line that it overwrites, elsewhere
// with a new line every few seconds.
type progress struct {
	w    io.Writer
	live bool
	now  func() time.Time
	what string

	mu    sync.Mutex // guards w and the fields below
	total int64      // total size in bytes; zero if it is not known
	began time.Time
	// moving is when the transfer of bytes began.
	moving time.Time
	shown  time.Time
	dirty  bool // the terminal shows a line that must be overwritten
	// state describes the last update.
	state func() string
}

func newProgress(w io.Writer, live bool, now func() time.Time, what string, total int64) *progress {
	began := now()
	return &progress{w: w, live: live, now: now, what: what, total: total, began: began, moving: began, shown: began}
}

// keepShowing repeats the last update when it is due, until stop is called. It is for steps that report nothing for a long
// time. Meanwhile, all output to w must use p.
func (p *progress) keepShowing() (stop func()) {
	done := make(chan struct{})
	var showing sync.WaitGroup
	showing.Go(func() {
		tick := time.NewTicker(idleEvery)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				p.set(nil)
			}
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		showing.Wait()
		p.clear()
	})
}

// set replaces the state unless it is nil, and shows it if the interval has passed.
func (p *progress) set(state func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if state != nil {
		p.state = state
	}
	if p.state != nil && p.due() {
		p.show(p.what + ": " + p.state())
	}
}

// update shows the progress, if the interval has passed.
func (p *progress) update(bytes, rows int64) {
	p.set(func() string { return fmt.Sprintf("%s rows, %s", thousands(rows), p.pace(bytes)) })
}

// updateBytes is like update, for operations without rows.
func (p *progress) updateBytes(bytes int64) { p.set(func() string { return p.pace(bytes) }) }

// updateStage shows what the operation is waiting for, if the interval has passed. It restarts the measurement of the
// speed.
func (p *progress) updateStage(stage string) {
	p.set(func() string { return fmt.Sprintf("%s, %s", stage, p.now().Sub(p.began).Round(time.Second)) })
	p.mu.Lock()
	defer p.mu.Unlock()
	p.moving = p.now()
}

// expect sets the total size.
func (p *progress) expect(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total = bytes
}

// say prints a line that remains.
func (p *progress) say(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	fmt.Fprintln(p.w, line)
}

func (p *progress) warn(format string, args ...any) {
	p.say("warning: " + Visible(fmt.Sprintf(format, args...)))
}

// due reports whether the interval since the last message has passed.
func (p *progress) due() bool {
	every := lineEvery
	if p.live {
		every = liveEvery
	}
	now := p.now()
	if now.Sub(p.shown) < every {
		return false
	}
	p.shown = now
	return true
}

// pace returns the amount, the speed and the remaining time as text.
func (p *progress) pace(bytes int64) string {
	rate := float64(bytes) / max(p.shown.Sub(p.moving).Seconds(), 1e-3)
	line := byteSize(bytes)
	if p.total > 0 {
		line += " of " + byteSize(p.total)
	}
	line += fmt.Sprintf(", %s/s", byteSize(int64(rate)))
	if p.total > bytes && rate > 0 {
		left := time.Duration(float64(p.total-bytes) / rate * float64(time.Second))
		line += fmt.Sprintf(", %s left", left.Round(time.Second))
	}
	return line
}

func (p *progress) show(line string) {
	if p.live {
		fmt.Fprintf(p.w, "\r%s\x1b[K", line)
		p.dirty = true
	} else {
		fmt.Fprintln(p.w, line)
	}
}

// clear removes the progress line from the terminal, so that other text can be printed.
func (p *progress) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
}

func (p *progress) erase() {
	if p.dirty {
		fmt.Fprint(p.w, "\r\x1b[K")
		p.dirty = false
	}
}

// close prints the closing line.
func (p *progress) close(verb string, rows int64, where string) {
	p.clear()
	elapsed := p.now().Sub(p.began)
	rate := float64(rows) / max(elapsed.Seconds(), 1e-3)
	fmt.Fprintf(p.w, "%s %s %s in %.2f s (%s rows/s)\n", verb, counted(rows, "row"), where, elapsed.Seconds(), thousands(int64(rate)))
}

// closeBytes prints the closing line of an operation without rows.
func (p *progress) closeBytes(did string, bytes int64) {
	p.clear()
	elapsed := p.now().Sub(p.began)
	rate := float64(bytes) / max(elapsed.Seconds(), 1e-3)
	fmt.Fprintf(p.w, "%s, %s in %.2f s (%s/s)\n", did, byteSize(bytes), elapsed.Seconds(), byteSize(int64(rate)))
}

// counted returns a number with its noun in singular or plural.
func counted[N int | int64](n N, noun string) string {
	switch {
	case n == 1:
	case strings.HasSuffix(noun, "x"):
		noun += "es"
	default:
		noun += "s"
	}
	return thousands(int64(n)) + " " + noun
}

// thousands returns n with its digits in groups of three.
func thousands(n int64) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func byteSize(n int64) string {
	switch {
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	case n < 1<<30:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	}
	return fmt.Sprintf("%.2f GiB", float64(n)/(1<<30))
}
