package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/node/survey"
)

const (
	// maxBytes is the size of the queue. An empty queue accepts a line of any size.
	maxBytes = 1 << 20
	// writeWait is how long Write waits for a reader that has kept up so far. So a line is usually written before
	// the program continues, and survives a crash.
	writeWait = 5 * time.Millisecond
	// flushWait is how long Flush waits.
	flushWait = time.Second
	// stallTime is the duration of a write from which it is a warning.
	stallTime = 5 * time.Second
	// warningTime is how long a dropped line is a warning.
	warningTime = 10 * time.Minute
)

// Writer is an [io.Writer] that neither fails nor waits for a stalled reader. It is safe for concurrent use.
type Writer struct {
	out io.Writer

	mu         sync.Mutex    // guards the fields below
	queue      [][]byte      // the first line is being written
	size       int           // of the lines in queue
	drained    chan struct{} // closed when queue becomes empty; nil while it is empty
	began      time.Time     // of the write of the first line
	dropped    uint64
	lastDrop   time.Time
	unreported uint64
	report     func(lines uint64)
}

// New returns a Writer that writes to out. It has a goroutine only while lines are queued.
func New(out io.Writer) *Writer { return &Writer{out: out} }

// OnResume sets a function that receives the number of dropped lines when the reader has caught up. It may call Write.
func (w *Writer) OnResume(report func(lines uint64)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.report = report
}

// Warnings is the health check. It warns for ten minutes after a line was dropped, and while the reader is stalled.
func (w *Writer) Warnings() []control.Warning {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := ""
	switch {
	case time.Since(w.lastDrop) < warningTime:
		text = fmt.Sprintf("has dropped log lines, %d since its start", w.dropped)
	case len(w.queue) > 0 && time.Since(w.began) > stallTime:
		text = "cannot write its log, and drops lines when their queue is full"
	}
	return survey.LogOutput.Warn(text, "check the program or the disk that receives the output of the node")
}

// Write queues or drops a line as a whole.
func (w *Writer) Write(line []byte) (int, error) {
	await(w.add(line), writeWait)
	return len(line), nil
}

// Flush waits until the queue is empty, but at most a second.
func (w *Writer) Flush() {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	await(drained, flushWait)
}

func await(drained <-chan struct{}, limit time.Duration) {
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(limit):
	}
}

// add returns w.drained if the queue was empty, and otherwise nil.
func (w *Writer) add(line []byte) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.size > 0 && w.size+len(line) > maxBytes {
		w.drop()
		return nil
	}
	w.queue, w.size = append(w.queue, bytes.Clone(line)), w.size+len(line)
	if w.drained != nil {
		return nil
	}
	w.drained, w.began = make(chan struct{}), time.Now()
	go w.drain()
	return w.drained
}

// drop counts a lost line. The caller must hold w.mu.
func (w *Writer) drop() {
	w.dropped++
	w.unreported++
	w.lastDrop = time.Now()
}

// drain writes lines until the queue is empty.
func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) > 0 {
		line := w.queue[0]
		w.mu.Unlock()
		_, err := w.out.Write(line)
		w.mu.Lock()
		w.queue[0], w.began = nil, time.Now()
		w.queue, w.size = w.queue[1:], w.size-len(line)
		if err != nil {
			w.drop()
		} else if len(w.queue) == 0 && w.unreported > 0 && w.report != nil {
			report, lines := w.report, w.unreported
			w.unreported = 0
			w.mu.Unlock()
			report(lines)
			w.mu.Lock()
		}
	}
	close(w.drained)
	w.drained = nil
}
