package engine

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/internal/changes"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// keptFeedBytes is the size up to which the change feeds of a node release nothing. So readers can follow small
// deletions on a full disk.
const keptFeedBytes = 1 << 20

// feeds contains the one changes.Log that may change the recorded changes of each database, even if its engine is not
// loaded.
type feeds struct {
	mu   sync.Mutex // guards byID, and is held while space is released
	byID map[model.DatabaseID]*changes.Log
}

// open opens the log of a database in place of an earlier one. The caller holds f.mu.
func (f *feeds) open(id model.DatabaseID, config changes.Config) (*changes.Log, error) {
	log, err := changes.Open(config)
	if err != nil {
		return nil, err
	}
	if f.byID == nil {
		f.byID = make(map[model.DatabaseID]*changes.Log)
	}
	f.byID[id] = log
	return log, nil
}

func (f *feeds) forget(id model.DatabaseID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byID, id)
}

func (e *Engine) feedConfig(dir string, log *slog.Logger) changes.Config {
	return changes.Config{
		Dir: dir, MaxBytes: e.config.MaxChangesBytes, Logger: log, Guard: e.config.Guard, Disk: e.disk,
	}
}

// openFeed opens the recorded changes of the engine's database.
func (e *Engine) openFeed(dir string) (*changes.Log, error) {
	e.feeds.mu.Lock()
	defer e.feeds.mu.Unlock()
	return e.feeds.open(e.id, e.feedConfig(dir, e.log))
}

// feedHolder is the files.Holder of all change feeds.
type feedHolder struct{ set *Set }

// logs returns the logs of all databases. The caller holds feeds.mu.
func (h feedHolder) logs() (all []*changes.Log) {
	root := h.set.root
	for _, d := range h.set.catalog.Load().All {
		if log := root.feeds.byID[d.ID]; log != nil {
			all = append(all, log)
			continue
		}
		logger := root.log.With("database", uint64(d.ID))
		log, err := root.feeds.open(d.ID, root.feedConfig(h.set.files().ChangesDir(d.ID), logger))
		if err != nil {
			logger.Debug("the recorded changes cannot release their space", "err", err)
			continue
		}
		all = append(all, log)
	}
	return all
}

func (h feedHolder) Spare() (bytes int64) {
	h.set.root.feeds.mu.Lock()
	defer h.set.root.feeds.mu.Unlock()
	for _, log := range h.logs() {
		bytes += log.Size()
	}
	if bytes <= keptFeedBytes {
		return 0
	}
	return bytes
}

// Release always takes from the largest feed, so that a busy database does not cost the others their history.
func (h feedHolder) Release(bytes int64) {
	h.set.root.feeds.mu.Lock()
	defer h.set.root.feeds.mu.Unlock()
	for logs := h.logs(); bytes > 0 && len(logs) > 0; {
		largest := slices.MaxFunc(logs, func(a, b *changes.Log) int { return cmp.Compare(a.Size(), b.Size()) })
		freed := largest.ReleaseOldest()
		if freed == 0 {
			logs = slices.DeleteFunc(logs, func(log *changes.Log) bool { return log == largest })
		}
		bytes -= freed
	}
}
