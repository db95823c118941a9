//go:build figures

package figures

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// sampleEvery calls sample now, at intervals, and a last time in stop, which may be called repeatedly.
func sampleEvery(t *testing.T, sample func() error) (stop func()) {
	stopped := make(chan struct{})
	var sampler sync.WaitGroup
	sampler.Go(func() {
		err := sample()
		for last := false; err == nil && !last; err = sample() {
			select {
			case <-time.After(50 * time.Millisecond):
			case <-stopped:
				last = true
			}
		}
		if err != nil {
			t.Errorf("taking a sample: %v", err)
		}
	})
	stop = sync.OnceFunc(func() {
		close(stopped)
		sampler.Wait()
	})
	t.Cleanup(stop)
	return stop
}

// unlessGone drops the error for a file or a process that has disappeared during a sample.
func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return err
}

// anonymous returns the bytes of a process that --memory limits. Mapped pages of files are not among them.
func anonymous(pid int) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, found := strings.Cut(string(status), "RssAnon:")
	if !found { // the process has ended
		return 0, unlessGone(err)
	}
	var kib int64
	_, err = fmt.Sscan(rest, &kib)
	return kib << 10, err
}

// A census adds up the blocks of files. It counts a file with several names once.
type census struct {
	seen  map[uint64]bool
	bytes int64
	err   error
}

func newCensus() *census { return &census{seen: make(map[uint64]bool)} }

func (c *census) add(info fs.FileInfo) {
	if stat := info.Sys().(*syscall.Stat_t); info.Mode().IsRegular() && !c.seen[stat.Ino] {
		c.seen[stat.Ino] = true
		c.bytes += stat.Blocks * 512
	}
}

func (c *census) directory(dir string) *census {
	c.err = errors.Join(c.err, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			c.add(info)
		}
		return unlessGone(err)
	}))
	return c
}

// unnamed adds the open files of a process that are in no directory, such as the temporary files of SQLite.
func (c *census) unnamed(pid int) *census {
	names, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	c.err = errors.Join(c.err, err)
	for _, name := range names {
		// The descriptors of a process that is ending cannot be examined.
		if info, err := os.Stat(name); err == nil && info.Sys().(*syscall.Stat_t).Nlink == 0 {
			c.add(info)
		}
	}
	return c
}

// A walTail follows SQLite's write-ahead log. The size of that file says little, because SQLite reuses the file and
// truncates it only above a limit. The frames in use are those with the salt of the header.
type walTail struct {
	path string
	salt [8]byte
	// used is the end of the frames in use, and size that of the file.
	used, size int64
	resets     int
	// pages has the page numbers of the frames that were read. It lacks those written just before a reset.
	pages    map[uint32]bool
	pageSize int64
}

// follow reads the headers of the new frames.
func (w *walTail) follow() error {
	const headerBytes, frameHeaderBytes = 32, 24
	file, err := os.Open(w.path)
	if err != nil {
		return err
	}
	defer file.Close()
	if w.size, err = file.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	var header [headerBytes]byte
	if _, err = file.ReadAt(header[:], 0); err == nil && [8]byte(header[16:24]) != w.salt {
		w.salt, w.used, w.resets = [8]byte(header[16:24]), headerBytes, w.resets+1
		w.pageSize = int64(binary.BigEndian.Uint32(header[8:]))
	}
	for err == nil {
		var frame [frameHeaderBytes]byte
		if _, err = file.ReadAt(frame[:], w.used); err != nil || !bytes.Equal(frame[8:16], w.salt[:]) {
			break
		}
		w.pages[binary.BigEndian.Uint32(frame[:])] = true
		w.used += frameHeaderBytes + w.pageSize
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
