package engine

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/snapshot"
)

// maxPinned is the number of read transactions that a cut keeps open for later.
const maxPinned = 64

// A cut reads all databases as of one position, one after the other, while further entries are applied. Before the applier writes a
// file that the cut has not read yet, it opens a read transaction for the cut. Beyond maxPinned of them, it copies the file instead.
type cut struct {
	set    *Set
	files  namedFiles
	ledger *ledger
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu sync.Mutex // guards the fields below
	// unread contains the databases that the cut has yet to read. The file is nil until the applier has kept it.
	unread map[DatabaseID]*heldFile
	// lacking contains the damage of each database that the cut cannot read.
	lacking map[DatabaseID]error
	// pinned counts the files in unread that have a connection.
	pinned int
}

// cuts contains the open cuts of a Set.
type cuts struct {
	mu sync.Mutex
	// open is replaced and never modified.
	open []*cut
}

func (cs *cuts) all() []*cut {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.open
}

// keep must be called before the file of a database is written or removed.
func (cs *cuts) keep(id DatabaseID) {
	for _, c := range cs.all() {
		c.keep(id)
	}
}

// cancel ends all cuts.
func (cs *cuts) cancel(cause error) {
	for _, c := range cs.all() {
		c.cancel(cause)
	}
}

// beginCut begins a cut of the databases from an ID on, at the current position. The caller must hold s.applying, with no entry applied
// to them after the position, and must close the cut.
func (s *Set) beginCut(ctx context.Context, from DatabaseID) *cut {
	c := &cut{set: s, files: s.files(), ledger: s.ledger.clone(), unread: make(map[DatabaseID]*heldFile),
		lacking: make(map[DatabaseID]error)}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	for id := range c.ledger.marks {
		if damage := s.DamageOf(id); id != DefaultID && damage != nil {
			c.lacking[id] = damage
		} else if id >= from {
			c.unread[id] = nil
		}
	}
	s.cuts.mu.Lock()
	defer s.cuts.mu.Unlock()
	s.cuts.open = append(slices.Clone(s.cuts.open), c)
	return c
}

// keep preserves the content of a database if the cut has yet to read it. An error ends the cut, and does not concern the applier.
func (c *cut) keep(id DatabaseID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f, isUnread := c.unread[id]; !isUnread || f != nil || c.ctx.Err() != nil {
		return
	}
	f, err := c.hold(id)
	if err != nil {
		c.cancel(err)
	}
	if f == nil {
		return
	}
	if c.unread[id] = f; c.pinned < maxPinned {
		c.pinned++
	} else if err := f.setAside(c.set.root); err != nil {
		c.cancel(err)
	}
}

// hold opens a database, which must be at the position of the cut. It returns nil for a named one that is damaged, and adds it to
// c.lacking. The caller must hold c.mu.
func (c *cut) hold(id DatabaseID) (*heldFile, error) {
	f, err := c.set.hold(c.files, id)
	if err == nil {
		if err = c.checkPlace(f); err == nil {
			return f, nil
		}
		err = errors.Join(err, f.close())
	}
	if id == DefaultID || !Damaged(err) || c.ctx.Err() != nil { // a snapshot may have replaced the files
		return nil, err
	}
	delete(c.unread, id)
	c.lacking[id] = c.set.beginOutage(id, err).Cause
	return nil, nil
}

func (c *cut) checkPlace(f *heldFile) error {
	switch at, mark := f.state.base.Applied.Index, c.ledger.marks[f.id]; {
	case at > c.ledger.base.Applied.Index:
		return ErrReplaying
	case at < mark.Index:
		return behindError(f.generation, at, mark.Index)
	case f.state.chain != mark:
		return foreignError(f.generation, at)
	}
	return nil
}

// damageOf returns the reason why the cut lacks a database, or nil.
func (c *cut) damageOf(id DatabaseID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lacking[id]
}

// take removes a database from those that the cut has yet to read, and returns its file, or nil if it is not one of them.
func (c *cut) take(id DatabaseID) (*heldFile, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f, isUnread := c.unread[id]
	if err := context.Cause(c.ctx); err != nil || !isUnread {
		return nil, err
	}
	delete(c.unread, id)
	switch {
	case f == nil:
		return c.hold(id)
	case f.conn != nil:
		c.pinned--
		return f, nil
	}
	if err := f.openCopy(); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

// each calls read with each database, by increasing ID. For one that is damaged, it calls lacks instead.
func (c *cut) each(read func(*heldFile) error, lacks func(id DatabaseID, damage error) error) error {
	for _, id := range c.ledger.ids() {
		f, err := c.take(id)
		if f != nil {
			err = errors.Join(read(f), f.close())
		} else if damage := c.damageOf(id); err == nil && damage != nil {
			err = lacks(id, damage)
		}
		if err == nil {
			continue
		}
		if cause := context.Cause(c.ctx); cause != nil { // a snapshot may have replaced the files
			return cause
		}
		if e := c.set.engine(id); f != nil && id != DefaultID && e != nil {
			e.noteDamage(e.generation.Load(), err)
		} else if f != nil && id != DefaultID && Damaged(err) && !deterministic(err) {
			c.set.beginOutage(id, err)
		}
		return err
	}
	return nil
}

// close releases the files that the cut has not read.
func (c *cut) close() (err error) {
	c.cancel(nil)
	cs := &c.set.cuts
	cs.mu.Lock()
	cs.open = slices.DeleteFunc(slices.Clone(cs.open), func(other *cut) bool { return other == c })
	cs.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.unread {
		if f != nil {
			err = errors.Join(err, f.close())
		}
	}
	return err
}

// heldFile is the content of a database at one moment.
type heldFile struct {
	id         DatabaseID
	generation generation
	// state has the row of _rsqld_meta and the upload. bytes is the size of the pages.
	state state
	bytes int64
	// conn is in a read transaction. It is nil while the content is only in the temporary file at copyPath.
	conn     *sqlite.Conn
	copyPath string
	// upload contains the uploaded bytes, or is nil if there are none.
	upload *os.File
}

// hold opens the current content of a database without its engine. The caller must close the result.
func (s *Set) hold(files namedFiles, id DatabaseID) (_ *heldFile, err error) {
	f := &heldFile{id: id}
	if f.generation, err = files.find(id); err != nil {
		return nil, err
	}
	if f.conn, err = openSnapshotReader(f.generation); err != nil {
		return nil, fmt.Errorf("opening %s: %w", f.generation.file(), f.generation.asDamage(err))
	}
	f.bytes, err = databaseSize(f.conn)
	if err = errors.Join(err, f.state.loadMeta(f.conn), f.state.loadUpload(f.conn)); err == nil && f.state.upload.First != 0 {
		f.upload, err = os.Open(f.generation.upload().file())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading %s: %w", f.generation.file(), f.generation.asDamage(err)), f.close())
	}
	return f, nil
}

// eachFile calls read with each database, by increasing ID. Unlike those of a cut, they are not at the same position. It omits named
// ones that are damaged, continues after another file that cannot be opened, and returns the first such error.
func (s *Set) eachFile(read func(*heldFile) error) (unopened error) {
	s.root.connecting.RLock()
	defer s.root.connecting.RUnlock()
	life, ids := s.root.lifetime.Load(), []DatabaseID{DefaultID}
	if l := s.copyLedger(); l != nil {
		ids = l.ids()
	}
	for _, id := range ids {
		if life.Err() != nil {
			return context.Cause(life)
		}
		if s.Outage(id) != nil {
			continue
		}
		if f, err := s.hold(s.files(), id); err == nil {
			if err := errors.Join(read(f), f.close()); err != nil {
				return err
			}
		} else if unopened == nil && (id == DefaultID || !Damaged(err)) {
			unopened = err
		}
	}
	return unopened
}

// setAside copies the content to a temporary file of the node, and closes the connection.
func (f *heldFile) setAside(e *Engine) error {
	if err := e.checkRoom(e.config.Dir, "copy", f.bytes); err != nil {
		return err
	}
	file, err := os.CreateTemp(e.tempDir(), spoolPattern)
	if err != nil {
		return err
	}
	to, conn := bufio.NewWriterSize(file, 64<<10), f.conn
	f.conn, f.copyPath = nil, file.Name()
	return errors.Join(snapshot.WritePages(conn, to), to.Flush(), file.Close(), conn.Close())
}

// openCopy opens the file of setAside.
func (f *heldFile) openCopy() error {
	conn, err := sqlite.Open(f.copyPath, f.generation.version.options(sqlite.CheckpointOptions()))
	if err == nil {
		f.conn, err = holdSnapshot(conn)
	}
	return err
}

func (f *heldFile) close() (err error) {
	if f.conn != nil {
		err = f.conn.Close()
	}
	if f.upload != nil {
		err = errors.Join(err, f.upload.Close())
	}
	if f.copyPath != "" {
		removeDatabase(f.copyPath)
	}
	return err
}
