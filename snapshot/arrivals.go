package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// errTaken is returned while this node is receiving another snapshot.
var errTaken = errors.New("this node is receiving another snapshot")

// Chunks are stored in incoming-<index>.sqlite, with the index of the snapshot's entry.
const (
	incomingPrefix = "incoming-"
	incomingSuffix = ".sqlite"
)

// IncomingPath returns the path of the file in dir for a received snapshot of an index. OpenArrivals also uses a file
// with such a name that another program has created: the content of each chunk decides whether it is usable.
func IncomingPath(dir string, index raft.Index) string {
	return filepath.Join(dir, incomingPrefix+strconv.FormatUint(uint64(index), 10)+incomingSuffix)
}

// Arrivals holds the file of the snapshot that a node receives. Only one snapshot is received at a time. After an
// interrupted transfer the file remains, also across restarts. The next Incoming keeps every chunk that its manifest
// contains and overwrites the others, so there is never more than one file. The file is removed by its installation, by
// Discard, and after a write error. The methods may be called concurrently.
type Arrivals struct {
	files wal.Files
	dir   string

	mu sync.Mutex // guards the fields below
	// taken is set while an Incoming uses the file.
	taken bool
	held  remnant
}

// remnant describes the file between two transfers.
type remnant struct {
	path  string // empty if there is no file
	index raft.Index
	size  int64
	// hashes are the hashes of the content at the position of each chunk. The zero Hash means that there is no content.
	hashes []Hash
	// unread is set if an earlier process wrote the file and hashes are not computed yet.
	unread bool
}

// OpenArrivals opens dir, which it creates if necessary. It keeps the largest file of an earlier process and removes
// the others.
func OpenArrivals(files wal.Files, dir string) (*Arrivals, error) {
	a := &Arrivals{files: files, dir: dir}
	if err := a.open(); err != nil {
		return nil, fmt.Errorf("looking for a partly received snapshot: %w", err)
	}
	return a, nil
}

func (a *Arrivals) open() error {
	if err := a.files.MkdirAll(a.dir); err != nil {
		return err
	}
	names, err := a.files.List(a.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		number, isOurs := strings.CutPrefix(strings.TrimSuffix(name, incomingSuffix), incomingPrefix)
		if !isOurs || !strings.HasSuffix(name, incomingSuffix) {
			continue
		}
		found := remnant{path: filepath.Join(a.dir, name), unread: true}
		index, err := strconv.ParseUint(number, 10, 63)
		if err == nil {
			found.index = raft.Index(index)
			found.size, err = a.size(found.path)
		}
		drop := found
		if err == nil && found.size > a.held.size && found.size <= maxChunks*ChunkSize {
			drop, a.held = a.held, found
		}
		if err := a.remove(drop.path); err != nil {
			return err
		}
	}
	return nil
}

func (a *Arrivals) size(path string) (int64, error) {
	file, err := a.files.Open(path, 0)
	if err != nil {
		return 0, err
	}
	size, err := file.Size()
	return size, errors.Join(err, file.Close())
}

func (a *Arrivals) remove(path string) error {
	if path == "" {
		return nil
	}
	if err := a.files.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Receive prepares the file for a snapshot. It fails during another transfer. The caller must close the
// Incoming.
func (a *Arrivals) Receive(manifest Manifest) (*Incoming, error) {
	if err := manifest.Check(); err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.taken {
		return nil, errTaken
	}
	file, err := a.prepare(&manifest)
	if err != nil {
		return nil, fmt.Errorf("receiving a snapshot: %w", err)
	}
	a.taken = true
	in := &Incoming{arrivals: a, file: file, manifest: manifest, remnant: a.held}
	in.want()
	return in, nil
}

// prepare sets the name and the size of the file for a manifest. The caller holds a.mu.
func (a *Arrivals) prepare(m *Manifest) (wal.File, error) {
	path, flag := IncomingPath(a.dir, m.Applied.Index), 0
	switch a.held.path {
	case path:
	case "":
		flag = os.O_CREATE | os.O_TRUNC
	default:
		if err := a.files.Rename(a.held.path, path); err != nil {
			return nil, err
		}
	}
	a.held.path, a.held.index = path, m.Applied.Index
	file, err := a.files.Open(path, flag)
	if err == nil {
		if err = file.Truncate(m.Size); err != nil {
			err = errors.Join(err, file.Close())
		}
	}
	if err != nil {
		// The content of the file is unknown after an error.
		a.held = remnant{}
		return nil, errors.Join(err, a.remove(path))
	}
	a.held.resize(m)
	return file, nil
}

// resize adapts hashes to a new size. The chunk in which the shorter content ends changes its length, so its hash
// becomes unknown.
func (r *remnant) resize(m *Manifest) {
	hashes := make([]Hash, len(m.Chunks))
	copy(hashes, r.hashes)
	if end := int(min(r.size, m.Size) / m.chunkBytes()); r.size != m.Size && end < len(hashes) {
		hashes[end] = Hash{}
	}
	r.size, r.hashes = m.Size, hashes
}

// Held returns the size of the file of an interrupted transfer, which the next one reuses. Parts of it may be empty.
func (a *Arrivals) Held() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held.size
}

// Discard removes the file of an interrupted transfer if its index is lower than below.
func (a *Arrivals) Discard(below raft.Index) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.taken || a.held.path == "" || a.held.index >= below {
		return nil
	}
	path := a.held.path
	a.held = remnant{}
	if err := a.remove(path); err != nil {
		return fmt.Errorf("removing a partly received snapshot: %w", err)
	}
	return nil
}

// leave ends the transfer of an Incoming and keeps its file.
func (a *Arrivals) leave(left remnant) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.taken, a.held = false, left
}
