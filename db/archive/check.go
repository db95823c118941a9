package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/raft"
)

// ErrGap is wrapped by the error of a check that finds a Gap.
var ErrGap = errors.New("the archive has a gap")

// exclude reports whether an error is about a damaged or missing object. If so, its span or snapshot is unusable from then on.
func (h *History) exclude(err error) bool {
	bad, is := errors.AsType[*unusableError](err)
	if !is {
		return false
	}
	name := bad.name
	if kindOf(name) == "snapshot" {
		name, _ = path.Split(name)
	}
	if h.unusable == nil {
		h.unusable = make(map[string]error)
	}
	h.unusable[name] = bad
	return true
}

// refresh lists the history again, and keeps what is known about it.
func (h *History) refresh(ctx context.Context, store Store) error {
	fresh, err := readEpoch(ctx, store, h.Cluster, h.Epoch)
	if err == nil {
		fresh.unusable, fresh.known = h.unusable, h.end()
		*h = *fresh
	}
	return err
}

// damage returns the errors of the unusable objects that the archive still contains.
func (h *History) damage() (errs []error) {
	for _, name := range slices.Sorted(maps.Keys(h.unusable)) {
		if slices.ContainsFunc(h.Snapshots, func(s Snapshot) bool { return s.name == name }) ||
			slices.ContainsFunc(h.Log, func(s Span) bool { return s.name == name }) {
			errs = append(errs, h.unusable[name])
		}
	}
	for _, name := range h.damagedMarkers() {
		errs = append(errs, h.rejected[name])
	}
	return errs
}

// Inspect reads the manifests and the healings. Afterwards, Ranges and Gaps disregard snapshots that lack a part.
func (h *History) Inspect(ctx context.Context, store Store) error {
	return h.inspect(ctx, store, manifests{})
}

// manifests remembers what manifests say, so that a leader reads each only once.
type manifests map[Object]summary

type summary struct {
	parts, execution uint32
	node             uint64
}

func (h *History) inspect(ctx context.Context, store Store, known manifests) error {
	for i := range h.Snapshots {
		s := &h.Snapshots[i]
		object := Object{s.name + manifest, s.size}
		if _, read := known[object]; !read {
			var m archivepb.Snapshot
			if err := get(ctx, store, object.Name, &m); h.exclude(err) {
				continue
			} else if err != nil {
				return err
			}
			known[object] = summary{m.Parts, m.Execution, m.Node}
		}
		s.execution, s.node = known[object].execution, known[object].node
		for part := range known[object].parts {
			if name := partName(s.name, part); !h.files[name] {
				h.exclude(readError(name, fmt.Errorf("%w: a part of the snapshot is missing", ErrDamaged)))
				break
			}
		}
	}
	return h.readHealings(ctx, store)
}

// readSpan reads and decodes a span.
func readSpan(ctx context.Context, store Store, span Span, program *Program, f func(*archivepb.Log) error) error {
	content, err := store.Get(ctx, span.name)
	if err == nil {
		err = readLog(content, span, program, f)
	}
	return readError(span.name, err)
}

// checker reads objects to prove that a restore can. It reads none twice.
type checker struct {
	store   Store
	program *Program
	// skip reports whether an object need not be read. It may be nil.
	skip func(name string) bool
	done map[string]error
}

func newChecker(store Store, program *Program) *checker {
	return &checker{store: store, program: program, done: make(map[string]error)}
}

func (c *checker) once(ctx context.Context, name string, read func() error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	err, done := c.done[name]
	if !done {
		if c.skip == nil || !c.skip(name) {
			err = read()
		}
		c.done[name] = err
	}
	return err
}

func (c *checker) span(ctx context.Context, s Span) error {
	return c.once(ctx, s.name, func() error {
		return readSpan(ctx, c.store, s, c.program, func(*archivepb.Log) error { return nil })
	})
}

// file checks a part or an outline.
func (c *checker) file(ctx context.Context, name string) error {
	return c.once(ctx, name, func() error {
		content, err := c.store.Get(ctx, name)
		if err == nil {
			_, err = checkHash(content)
		}
		return readError(name, err)
	})
}

// plan checks all objects of a plan, and stops at the first error.
func (c *checker) plan(ctx context.Context, p plan) (err error) {
	for _, s := range p.snapshots {
		var m archivepb.Snapshot
		err = get(ctx, c.store, s.name+manifest, &m)
		for i := uint32(0); i < m.Parts && err == nil; i++ {
			err = c.file(ctx, partName(s.name, i))
		}
		if err != nil {
			return err
		}
	}
	for i := 0; i < len(p.log) && err == nil; i++ {
		err = c.span(ctx, p.log[i])
	}
	return err
}

// Check reads all objects of the archive, except those that a previous restore in Dir has read. The error names all damaged
// objects (ErrDamaged) and all gaps (ErrGap).
func (r *Restorer) Check(ctx context.Context) error { return r.CheckFrom(ctx, 0) }

// CheckFrom is like Check, but accepts gaps that end before an index.
func (r *Restorer) CheckFrom(ctx context.Context, first raft.Index) error {
	histories, err := Read(ctx, r.Store)
	if err != nil {
		return err
	}
	var done Progress
	for i := range histories {
		done.Total += len(histories[i].Log) + len(histories[i].excerpts) + len(histories[i].files)
	}
	c := newChecker(r.Store, &r.Program)
	c.skip = func(name string) bool {
		done.Total = max(done.Total, done.Objects+1)
		r.advance(&done, 0)
		_, err := os.Stat(r.path(name))
		return err == nil
	}
	var found []error
	for i := range histories {
		h := &histories[i]
		aids, err := c.history(ctx, h)
		if err != nil {
			return errors.Join(append(found, err)...)
		}
		wrong, err := r.checkSuspects(ctx, h, first)
		found = slices.Concat(found, h.damage(), aids, wrong, []error{err})
		for _, g := range h.Gaps() {
			if g.Last >= first {
				found = append(found, fmt.Errorf("%w in epoch %s: %v", ErrGap, h.Epoch, g))
			}
		}
	}
	return errors.Join(append(found, checkRestoreKeys(ctx, r.Store))...)
}

// history checks all objects of a history and excludes the unusable ones. It returns the errors of damaged aids:
// outlines, healings and excerpts. If the leader merges or deletes objects meanwhile, it lists them again.
func (c *checker) history(ctx context.Context, h *History) (aids []error, err error) {
	for {
		before := len(h.unusable)
		if aids, err = c.listed(ctx, h); err != nil {
			return nil, err
		}
		vanished := slices.ContainsFunc(h.damage(), func(err error) bool { return errors.Is(err, fs.ErrNotExist) })
		if !vanished || len(h.unusable) == before {
			return aids, nil
		}
		if err := h.refresh(ctx, c.store); err != nil {
			return nil, err
		}
	}
}

func (c *checker) listed(ctx context.Context, h *History) (aids []error, err error) {
	if err := h.Inspect(ctx, c.store); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(h.files)) {
		dir, file := path.Split(name)
		isOutline, _ := path.Match("outline-*", file) // the pattern is valid
		if _, unfinished := h.incomplete[dir]; unfinished {
			continue
		}
		switch err := c.file(ctx, name); {
		case isOutline && errors.Is(err, ErrDamaged):
			aids = append(aids, err)
		case isOutline && errors.Is(err, fs.ErrNotExist):
		case err != nil && !h.exclude(err):
			return nil, err
		}
	}
	for _, m := range slices.Clone(h.currents) { // the listing has checked the other kinds
		if err := h.reject(m, m.check(ctx, c.store)); err != nil {
			return nil, err
		}
	}
	for _, g := range h.healings {
		if err := c.file(ctx, g.name); errors.Is(err, ErrDamaged) {
			aids = append(aids, err)
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	for _, s := range h.excerpts {
		if err := c.span(ctx, s); errors.Is(err, ErrDamaged) {
			aids = append(aids, err)
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	for _, s := range h.Log {
		if err := c.span(ctx, s); err != nil && !h.exclude(err) {
			return nil, err
		}
	}
	return aids, nil
}
