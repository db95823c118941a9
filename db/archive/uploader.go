package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/archive/archivepb"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/snapshot"
)

// Source is the node whose history is archived. Its methods may be called concurrently.
type Source interface {
	// Leading reports whether this node is the leader. Only the leader uploads.
	Leading() bool
	// Applied returns the result chain after the newest applied entry, and a cluster time that is not before it.
	Applied() (engine.Chain, time.Time)
	// Execution returns the execution version in use.
	Execution() uint32
	// Executed returns for how long this process has executed entries.
	Executed() time.Duration
	// Entries returns applied entries from first on, as [wal.WAL.Entries] does.
	Entries(first, last raft.Index, maxBytes int) ([]raft.Entry, error)
	// Snapshot returns a copy of the database.
	Snapshot() (raft.SnapshotReader, error)
}

// Config configures an Uploader. Store, Source, Cluster, Epoch and Program are required.
type Config struct {
	Store          Store
	Source         Source
	Cluster, Epoch string
	Program        Program
	// Interval (2 s) is the time between two uploads of entries, and SnapshotInterval (1 h) the shortest one between two
	// regular snapshots.
	Interval, SnapshotInterval time.Duration
	// Keep (30 days) is how long every moment can be restored.
	Keep   time.Duration
	Logger *slog.Logger
}

const (
	defaultInterval         = 2 * time.Second
	defaultSnapshotInterval = time.Hour
	// DefaultKeep is the default of Config.Keep.
	DefaultKeep = 30 * 24 * time.Hour
	// followInterval is the interval at which a follower reads the archive. It must keep the entries that are not
	// archived, because it may become the leader.
	followInterval = time.Minute
	// longestReplay is how long a restore may execute entries. Then a snapshot is due. It costs the changed pages, which can be
	// many times the size of the entries.
	longestReplay = 5 * time.Minute
)

// Uploader archives the history of a cluster while its node is the leader. Another leader continues where it stopped.
type Uploader struct {
	config Config
	// looked is the last time at which this node has read the archive as a follower.
	looked time.Time
	// due is the time at which maintain has to read the archive again. A new execution version or a gap in the log are
	// reasons to do so immediately. Only the goroutine of maintain uses these fields.
	due       time.Time
	execution uint32
	gaps      int

	mu     sync.Mutex // guards the fields below
	status Status
	// snapshot is the index of the newest snapshot, and executed the value of Source.Executed when this node first saw it.
	snapshot raft.Index
	executed time.Duration
	// logErr and snapshotErr are the errors of the newest attempts to store entries and to maintain snapshots.
	logErr, snapshotErr error
}

// Status is the state of an Uploader.
type Status struct {
	// Archived is the index of the newest archived entry, or 0 if it is not known yet.
	Archived raft.Index
	// First is the index from which all entries up to Archived are archived.
	First raft.Index
	// Current is the last time at which all applied entries were archived.
	Current time.Time
	// Gaps counts the times at which entries had left the log before they were archived.
	Gaps int
	// Uploaded is the number of bytes that this process has uploaded.
	Uploaded int64
	// Verified is the last time at which a complete restore has succeeded, or zero.
	Verified time.Time
	// Err contains the errors of the newest attempts, or is nil.
	Err error
}

// NewUploader returns an Uploader. It does nothing until Run is called.
func NewUploader(c Config) *Uploader {
	c.Interval = cmp.Or(c.Interval, defaultInterval)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, defaultSnapshotInterval)
	c.Keep = cmp.Or(c.Keep, DefaultKeep)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return &Uploader{config: c}
}

// Status returns the current state.
func (u *Uploader) Status() Status {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.status
}

func (u *Uploader) update(change func(*Status)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	change(&u.status)
}

// Run archives until ctx ends. Errors of the store are logged and the upload is repeated. They never affect writers.
func (u *Uploader) Run(ctx context.Context) {
	var group sync.WaitGroup
	group.Go(func() { u.repeat(ctx, "entries", u.uploadLog, &u.logErr) })
	group.Go(func() { u.repeat(ctx, "a snapshot", u.maintain, &u.snapshotErr) })
	group.Wait()
}

// repeat calls f until ctx ends and stores its error. f returns the time until the next call.
func (u *Uploader) repeat(ctx context.Context, what string, f func(context.Context) (time.Duration, error), last *error) {
	failures := 0
	for ctx.Err() == nil {
		wait, err := f(ctx)
		u.update(func(s *Status) {
			*last = err
			s.Err = errors.Join(u.logErr, u.snapshotErr)
		})
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			if failures == 0 {
				u.config.Logger.Warn("the archive cannot be written; the log keeps the entries up to its limit", "what", what, "err", err)
			}
			failures++
			wait = u.config.Interval
		case failures > 0:
			u.config.Logger.Info("the archive is written again", "what", what, "failures", failures)
			failures = 0
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// uploadLog uploads the entries that were applied since the last call. On a follower it reads which entries are archived.
func (u *Uploader) uploadLog(ctx context.Context) (next time.Duration, err error) {
	leading := u.config.Source.Leading()
	if leading && u.Status().Archived == 0 || !leading && time.Since(u.looked) >= followInterval {
		if err := u.look(ctx); err != nil {
			return 0, err
		}
		u.looked = time.Now()
	}
	if !leading {
		return u.config.Interval, nil
	}
	for {
		chain, at := u.config.Source.Applied()
		from := u.Status().Archived
		if from >= chain.Index {
			u.update(func(s *Status) { s.Current = time.Now() })
			return u.config.Interval, nil
		}
		entries, err := u.config.Source.Entries(from+1, chain.Index, partBytes)
		if errors.Is(err, wal.ErrCompacted) {
			u.config.Logger.Error("entries have left the log before they were archived: the moments between two snapshots cannot be restored",
				"first", uint64(from+1), "last", uint64(chain.Index))
			u.update(func(s *Status) { s.First, s.Archived, s.Gaps = chain.Index+1, chain.Index, s.Gaps+1 })
			continue
		}
		if err == nil {
			err = u.put(ctx, entries, chain, at)
		}
		if err != nil {
			return 0, err
		}
	}
}

// look reads from the archive up to which entry it is complete. An empty archive begins with the next entry.
func (u *Uploader) look(ctx context.Context) error {
	h, err := u.history(ctx)
	if err != nil {
		return err
	}
	first, last := h.run()
	if n := len(h.Snapshots); n > 0 && h.Snapshots[n-1].Index > last {
		first, last = h.Snapshots[n-1].Index+1, h.Snapshots[n-1].Index
	}
	if last == 0 && u.config.Source.Leading() {
		chain, _ := u.config.Source.Applied()
		first, last = chain.Index+1, chain.Index
	}
	u.update(func(s *Status) { s.First, s.Archived = first, last })
	return nil
}

// run returns the last range of entries without a gap.
func (h *History) run() (first, last raft.Index) {
	for _, s := range h.Log {
		if last == 0 || s.First > last+1 {
			first = s.First
		}
		last = max(last, s.Last)
	}
	return first, last
}

func (u *Uploader) prefix() string { return u.config.Cluster + "/" + u.config.Epoch }

func (u *Uploader) history(ctx context.Context) (*History, error) {
	if err := u.claim(ctx); err != nil {
		return nil, err
	}
	histories, err := read(ctx, u.config.Store, u.prefix()+"/")
	if err != nil || len(histories) == 0 {
		return new(History), err
	}
	h := &histories[0]
	u.update(func(s *Status) {
		s.Verified = h.Verified
		if n := len(h.Snapshots); n > 0 && h.Snapshots[n-1].Index != u.snapshot {
			u.snapshot, u.executed = h.Snapshots[n-1].Index, u.config.Source.Executed()
		}
	})
	return h, nil
}

// claim makes the archive that of this cluster. It returns an error if it belongs to another one.
func (u *Uploader) claim(ctx context.Context) error {
	owner, err := u.config.Store.Get(ctx, ownerName)
	if errors.Is(err, fs.ErrNotExist) {
		if err = u.config.Store.Put(ctx, ownerName, []byte(u.config.Cluster)); err == nil {
			owner, err = u.config.Store.Get(ctx, ownerName) // another cluster may have been faster
		}
	}
	if err == nil && string(owner) != u.config.Cluster {
		err = fmt.Errorf("the archive belongs to cluster %.64s: start the nodes of cluster %s with another address for --archive", owner, u.config.Cluster)
	}
	return err
}

// put stores entries. chain and at describe the newest applied entry, which may be a later one.
func (u *Uploader) put(ctx context.Context, entries []raft.Entry, chain engine.Chain, at time.Time) error {
	m := &archivepb.Log{Origin: u.config.Program.origin(), First: uint64(entries[0].ID.Index)}
	for _, e := range entries {
		m.Entries = append(m.Entries, &archivepb.Entry{Term: uint64(e.ID.Term), Kind: uint32(e.Kind), Data: e.Data})
	}
	last := entries[len(entries)-1].ID.Index
	if last == chain.Index {
		m.Chain = chain.Hash
	}
	n, err := put(ctx, u.config.Store, objectName(u.prefix(), logDir, entries[0].ID.Index, last, at), m)
	if err == nil {
		u.update(func(s *Status) { s.Archived, s.Uploaded = last, s.Uploaded+int64(n) })
	}
	return err
}

// maintain takes a snapshot if one is due, and then merges and deletes objects.
func (u *Uploader) maintain(ctx context.Context) (next time.Duration, err error) {
	status, execution := u.Status(), u.config.Source.Execution()
	if !u.config.Source.Leading() || status.Archived == 0 {
		u.due = time.Time{} // another leader may have stopped before a snapshot that was due
		return u.config.Interval, nil
	}
	if time.Now().Before(u.due) && execution == u.execution && status.Gaps == u.gaps {
		return u.config.Interval, nil
	}
	h, err := u.history(ctx)
	if err != nil {
		return 0, err
	}
	due, err := u.needsSnapshot(ctx, h, status.First, execution)
	if err == nil && due {
		err = u.uploadSnapshot(ctx, h, execution)
	}
	if err == nil {
		err = u.tidy(ctx)
	}
	if err == nil {
		u.due, u.execution, u.gaps = time.Now().Add(u.config.SnapshotInterval), execution, status.Gaps
	}
	return u.config.Interval, err
}

// needsSnapshot reports whether a snapshot is due: because there is none before the first archived entry, so that a restore
// needs no program with an older execution version, or because a restore would take too long.
func (u *Uploader) needsSnapshot(ctx context.Context, h *History, first raft.Index, execution uint32) (bool, error) {
	var newest Snapshot
	for _, s := range h.Snapshots {
		if h.lineage(s) != nil {
			newest = s
		}
	}
	stored, _ := h.run() // objects may be missing that this node has stored
	if newest.Index == 0 || newest.Index+1 < max(first, stored) {
		return true, nil
	}
	chain, now := u.config.Source.Applied()
	if newest.Index >= chain.Index {
		return false, nil
	}
	var m archivepb.Snapshot
	if err := get(ctx, u.config.Store, newest.name+manifest, &m); err != nil || m.Execution != execution {
		return true, err
	}
	u.mu.Lock()
	replay := u.config.Source.Executed() - u.executed
	u.mu.Unlock()
	age := now.Sub(newest.Time)
	return age >= min(fullInterval, u.config.Keep) || age >= u.config.SnapshotInterval && replay >= longestReplay, nil
}

func (u *Uploader) uploadSnapshot(ctx context.Context, h *History, execution uint32) error {
	began := time.Now()
	reader, err := u.config.Source.Snapshot()
	if err != nil {
		return err
	}
	defer reader.Close()
	image, is := reader.(*snapshot.Image)
	if !is {
		return fmt.Errorf("archiving a snapshot: unexpected type %T", reader)
	}
	_, at := u.config.Source.Applied()
	parent := h.parentOf(image.Meta().Applied.Index, at)
	w := snapshotWriter{store: u.config.Store, parent: parent.name, name: objectName(u.prefix(), snapshotDir, image.Meta().Applied.Index, parent.Index, at) + "/"}
	err = w.write(ctx, image, &u.config.Program, execution)
	u.update(func(s *Status) { s.Uploaded += w.bytes })
	if err != nil {
		return fmt.Errorf("archiving a snapshot: %w", err)
	}
	u.config.Logger.Info("archived a snapshot", "index", uint64(image.Meta().Applied.Index), "bytes", image.Meta().Size, "uploaded", w.bytes, "dur", time.Since(began))
	return nil
}
