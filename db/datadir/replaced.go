package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/raft/wal"
)

// A lock belongs to a directory, but files are written by their paths. When a volume is mounted over the directory, the
// paths lead to files that this process has neither locked nor read. So a Dir keeps its directories open, and compares
// them with what their paths name.

// ErrReplaced reports that the path of the data directory, or of a part of it, leads to other data of a node.
var ErrReplaced = errors.New("another directory has taken its place")

// place is a directory that a process must not confuse with another one.
type place struct {
	path string
	// rawPath is path as a system call needs it, or nil.
	rawPath []byte
	// mark is a pattern for the files by which a directory contains data of a node.
	mark string
	// isRenewable reports that the node creates the directory again after it was deleted or moved.
	isRenewable bool
	// held is nil until the directory exists. While it is open, no other directory gets its identity.
	held *os.File
	info os.FileInfo
}

// hold takes the directory that the path names now.
func (p *place) hold() error {
	file, err := os.Open(p.path)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	err = p.release()
	p.held, p.info = file, info
	return err
}

func (p *place) release() error {
	if p.held == nil {
		return nil
	}
	return p.held.Close()
}

// check returns an error if the path names another directory. A path without any leads to nobody's files, and other
// errors prove nothing: the use of the path reports both.
func (p *place) check() error {
	if p.isUnchanged() {
		return nil
	}
	now, err := os.Stat(p.path)
	if err != nil || p.held != nil && os.SameFile(p.info, now) {
		return nil
	}
	switch {
	case p.held != nil && p.hasData():
		return fmt.Errorf("this node has opened %s, but %w, probably because a volume was mounted too late: "+
			"the next start uses that directory; what the node has written since its start remains in the "+
			"previous one, below the mount, where a bind mount of a parent directory shows it", p.path, ErrReplaced)
	case p.held != nil && !p.isRenewable:
		return fmt.Errorf("%s was deleted or moved while the node was running, or a volume was mounted or unmounted "+
			"there, and the directory in its place has no data of a node", p.path)
	}
	_ = p.hold() // it may be gone again, or descriptors may be lacking; the next check tries again
	return nil
}

func (p *place) hasData() bool {
	entries, err := os.ReadDir(p.path)
	return err != nil || slices.ContainsFunc(entries, func(entry os.DirEntry) bool {
		matches, _ := filepath.Match(p.mark, entry.Name()) // the patterns are constants
		return matches
	})
}

// places contains the directories of a Dir.
type places struct {
	mu  sync.Mutex // guards the fields below
	all []place
	// err is the first error of a check. It stays, because writes were omitted since.
	err error
}

func holdPlaces(path string) (*places, error) {
	p := &places{all: []place{{path: path, mark: "node.json"}}}
	return p, p.all[0].hold()
}

func (p *places) close() (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.all {
		err = errors.Join(err, p.all[i].release())
	}
	p.all = nil
	return err
}

// HoldParts extends Check to wal/ and db/, which may be links or mounts of other disks. They need not exist yet. The
// caller must not replace them afterwards.
func (d *Dir) HoldParts() error {
	d.places.mu.Lock()
	d.places.all = append(d.places.all,
		place{path: filepath.Join(d.Path, "wal"), mark: "*.wal"},
		place{path: filepath.Join(d.Path, "db"), mark: "current", isRenewable: true})
	d.places.mu.Unlock()
	return d.Check()
}

// Check returns an error if the path no longer leads to the directory that was locked. Nothing may be written by a path
// then. The error wraps ErrReplaced if the other directory contains data of a node. A missing directory is no error.
func (d *Dir) Check() error {
	p := d.places
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := 0; i < len(p.all) && p.err == nil; i++ {
		p.err = p.all[i].check()
	}
	return p.err
}

// Guard returns a file system that opens, creates, renames and removes nothing after Check has failed. After
// ErrReplaced its open files cannot be synced either, so that no write is acknowledged that the next start lacks.
func (d *Dir) Guard(files wal.Files) wal.Files { return guardedFiles{files, d} }

type guardedFiles struct {
	wal.Files
	dir *Dir
}

func (g guardedFiles) Open(name string, flag int) (wal.File, error) {
	if err := g.dir.Check(); err != nil {
		return nil, err
	}
	file, err := g.Files.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return guardedFile{file, g.dir}, nil
}

func (g guardedFiles) Remove(name string) error   { return g.do(g.Files.Remove, name) }
func (g guardedFiles) MkdirAll(name string) error { return g.do(g.Files.MkdirAll, name) }
func (g guardedFiles) SyncDir(name string) error  { return g.do(g.Files.SyncDir, name) }

func (g guardedFiles) Rename(old, name string) error {
	return g.do(func(name string) error { return g.Files.Rename(old, name) }, name)
}

func (g guardedFiles) do(operation func(name string) error, name string) error {
	if err := g.dir.Check(); err != nil {
		return err
	}
	return operation(name)
}

type guardedFile struct {
	wal.File
	dir *Dir
}

// Sync ignores the other errors of Check. A failed sync stops the node, whose open files may then be the last copy.
func (f guardedFile) Sync() error {
	if err := f.dir.Check(); errors.Is(err, ErrReplaced) {
		return err
	}
	return f.File.Sync()
}
