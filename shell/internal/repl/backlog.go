package repl

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// maxBacklog is the maximum size of a backlog in bytes. It keeps an endless result from filling the disk.
const maxBacklog = 1 << 30

var errBacklogFull = fmt.Errorf("too_large: the result has more than %d MiB, the limit of the pager: "+
	"add a LIMIT clause, or use .output FILE or .pager off", maxBacklog>>20)

// backlog is a pipe whose writer never waits for its reader. The text is in a temporary file. What that file does not
// accept, as on a read-only or full disk, follows in memory.
type backlog struct {
	mu       sync.Mutex // guards the fields below
	changed  sync.Cond  // signals more text, and its end
	file     *os.File   // nil if it could not be created
	isNamed  bool       // the file still has its name
	inFile   int64      // length of the text in the file
	rest     []byte     // the text after that in the file
	position int64      // of the reader
	hasEnded bool
}

// newBacklog returns an empty backlog. The caller must call remove.
func newBacklog() *backlog {
	b := &backlog{}
	b.changed.L = &b.mu
	file, err := os.CreateTemp("", "rsqld-pager-")
	if err == nil {
		b.file = file
		b.isNamed = os.Remove(file.Name()) != nil // without a name, no rows remain if the shell is killed
	}
	return b
}

func (b *backlog) size() int64 { return b.inFile + int64(len(b.rest)) }

// Write appends text.
func (b *backlog) Write(text []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size()+int64(len(text)) > maxBacklog {
		return 0, errBacklogFull
	}
	b.add(text)
	return len(text), nil
}

func (b *backlog) add(text []byte) {
	if b.file != nil && len(b.rest) == 0 {
		written, _ := b.file.Write(text) // after an error, the text continues in memory
		b.inFile += int64(written)
		text = text[written:]
	}
	b.rest = append(b.rest, text...)
	b.changed.Signal()
}

// end appends the last text, which may be empty and may exceed the limit.
func (b *backlog) end(last string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hasEnded = true
	b.add([]byte(last))
}

// Read waits for text, or for its end.
func (b *backlog) Read(p []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.position == b.size() && !b.hasEnded {
		b.changed.Wait()
	}
	switch {
	case b.position < b.inFile:
		n, err = b.file.ReadAt(p[:min(int64(len(p)), b.inFile-b.position)], b.position)
	case b.position < b.size():
		n = copy(p, b.rest[b.position-b.inFile:])
	default:
		err = io.EOF
	}
	b.position += int64(n)
	return n, err
}

// rewind makes Read begin again.
func (b *backlog) rewind() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.position = 0
}

// remove deletes the temporary file.
func (b *backlog) remove() error {
	if b.file == nil {
		return nil
	}
	err := b.file.Close()
	if b.isNamed {
		err = errors.Join(err, os.Remove(b.file.Name()))
	}
	return err
}
