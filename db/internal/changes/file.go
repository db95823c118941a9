package changes

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync/atomic"
	"time"
)

// readBytes is the size of the buffer through which frames are read. Each refill opens the file.
const readBytes = 32 << 10

// file describes a file of frames. It holds no descriptor, because a node may have many more files than descriptors.
type file struct {
	path  string
	first uint64    // the first index
	size  int64     // of the readable frames; guarded by Log.mu
	since time.Time // its creation, or that of the Log
	until time.Time // the last write before the next file was created
	// followsGap reports that a reader has missed changes before this file. It is guarded by Log.mu.
	followsGap bool
	// gone is set before the file is removed or its Log is closed. Afterwards another file may have its path.
	gone atomic.Bool
}

// ReadAt reads bytes that were written before, so the end of the file is an error.
func (f *file) ReadAt(p []byte, offset int64) (int, error) {
	handle, err := os.Open(f.path)
	if err != nil {
		return 0, err
	}
	defer handle.Close()
	if f.gone.Load() {
		return 0, fs.ErrClosed
	}
	n, err := handle.ReadAt(p, offset)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// errNoBatch reports that a file has no batch that ends with an index.
var errNoBatch = errors.New("the last entry of the database was not recorded here")

// find returns the end of the batch that ends with an index.
func (f *file) find(index uint64) (end int64, err error) {
	if index+1 == f.first {
		return 0, nil
	}
	handle, err := os.Open(f.path)
	if err != nil {
		return 0, err
	}
	defer handle.Close()
	r := bufio.NewReaderSize(handle, readBytes)
	for {
		frame, size, err := readFrame(r)
		if err != nil || frame.Last > index {
			return 0, errNoBatch
		}
		if end += size; frame.Last == index {
			return end, nil
		}
	}
}
