package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// marker is an object whose name states a fact. The encryption binds the content of an object to its name, so a marker is read
// before anything relies on it.
type marker struct {
	index raft.Index
	time  time.Time
	name  string
}

// markerContent is the content of all markers.
const markerContent = "ok\n"

// RecordVerification stores that a restore up to an index has succeeded. The metrics of the nodes contain the time.
func RecordVerification(ctx context.Context, store Store, h *History, index raft.Index) error {
	_, err := putMarker(ctx, store, h.prefix(), verifiedDir, index, time.Now())
	return err
}

func putMarker(ctx context.Context, store Store, prefix, dir string, index raft.Index, at time.Time) (marker, error) {
	m := marker{index, at, objectName(prefix, dir, index, 0, at)}
	if err := store.Put(ctx, m.name, []byte(markerContent)); err != nil {
		return m, fmt.Errorf("storing %s: %w", m.name, err)
	}
	return m, nil
}

// check reads a marker.
func (m marker) check(ctx context.Context, store Store) error {
	content, err := store.Get(ctx, m.name)
	if err == nil && string(content) != markerContent {
		if err = needsKey(content); err == nil {
			err = fmt.Errorf("%w: it does not have the content of a marker", ErrDamaged)
		}
	}
	return readError(m.name, err)
}

// checkDecisiveMarkers checks the markers that decide where a history begins and ends, and when it was verified. Of the many
// markers in currentDir these are the first and the last one. A restore checks another one when it needs it.
func (h *History) checkDecisiveMarkers(ctx context.Context, store Store) (vanished []string, err error) {
	checked := make(map[marker]bool)
	for {
		decisive := slices.Concat(h.begins, h.verifications)
		if n := len(h.currents); n > 0 {
			decisive = append(decisive, h.currents[0], h.currents[n-1])
		}
		i := slices.IndexFunc(decisive, func(m marker) bool { return !checked[m] })
		if i < 0 {
			return vanished, nil
		}
		m := decisive[i]
		checked[m] = true
		failed := m.check(ctx, store)
		if err := h.reject(m, failed); err != nil {
			return nil, err
		}
		if errors.Is(failed, fs.ErrNotExist) {
			vanished = append(vanished, m.name)
		}
	}
}

// reject removes a marker from the history if its check has failed. It returns errors that say nothing about the marker. An
// unknown key is no damage: the first marker of a history outlives the key with which it was written.
func (h *History) reject(m marker, failed error) error {
	switch {
	case errors.Is(failed, ErrDamaged), errors.Is(failed, ErrKey):
		if h.rejected == nil {
			h.rejected = make(map[string]error)
		}
		h.rejected[m.name] = failed
	case !errors.Is(failed, fs.ErrNotExist):
		return failed
	}
	for _, markers := range []*[]marker{&h.begins, &h.currents, &h.verifications} {
		*markers = slices.DeleteFunc(*markers, func(other marker) bool { return other == m })
	}
	h.Verified = time.Time{}
	for _, v := range h.verifications {
		h.Verified = later(h.Verified, v.time)
	}
	return nil
}

// damagedMarkers returns the names of the rejected markers that are damaged.
func (h *History) damagedMarkers() []string {
	names := slices.Sorted(maps.Keys(h.rejected))
	return slices.DeleteFunc(names, func(name string) bool { return !errors.Is(h.rejected[name], ErrDamaged) })
}

// withRejected adds to the error about a missing moment those of the rejected markers that would have extended the history.
func (h *History) withRejected(err error) error {
	for _, name := range slices.Sorted(maps.Keys(h.rejected)) {
		if kindOf(name) == "current" {
			return errors.Join(err, h.rejected[name]) // one is enough, because all may have the same unknown key
		}
	}
	return err
}
