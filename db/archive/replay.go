package archive

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// replay executes the entries of a plan. It returns the databases whose results differ from those of the cluster, also
// with an error.
func (r *Restorer) replay(ctx context.Context, set *engine.Set, h *History, p plan, done *Progress) (suspects, error) {
	x := executor{set: set, base: p.base().Index, last: p.last, archived: chains{}}
	x.inexact = make(map[model.DatabaseID]*inexactCall)
	ahead := lookahead{restorer: r, book: set.Verdicts(), spans: h.after(p.base().Index), settled: set.Applied()}
	for _, span := range p.log { // a restore that continues needs the chains of the executed spans too
		err := ahead.settle(ctx, span.Last)
		if err == nil {
			err = r.readLog(ctx, span, func(piece *archivepb.Log) error {
				if x.isForeign(piece.Origin) { // a restore that continues would not know the inexact calls
					if err := os.RemoveAll(r.origin()); err != nil {
						return err
					}
				}
				return x.add(ctx, span, piece)
			})
		}
		if err != nil {
			return x.suspects(), err
		}
		r.advance(done, set.Applied())
	}
	err := x.flush(ctx)
	if x.unchecked != "" {
		r.warn("the last digits of results may differ unless the cluster ran on "+sqlite.Platform,
			fmt.Errorf("an earlier release has archived writes with %s(), but not their results", x.unchecked))
	}
	if err == nil && set.Applied() != p.last {
		err = fmt.Errorf("the restore ended at entry %d instead of %d", set.Applied(), p.last)
	}
	return x.suspects(), err
}

func (r *Restorer) readLog(ctx context.Context, span Span, f func(*archivepb.Log) error) error {
	return r.use(ctx, span.name, func(content []byte) error { return readLog(content, span, &r.Program, f) })
}

// lastEntry returns the index of the last entry of a plan that is not after a time. The time of a span is only an upper bound,
// so the search continues until it sees a later entry. It also continues through spans of equal time, because the time of the
// cluster may have been set back within them (see History.order).
func (r *Restorer) lastEntry(ctx context.Context, p plan, t time.Time) (raft.Index, error) {
	search := timeSearch{target: t.UnixNano(), last: p.base().Index}
	var complete time.Time // when the last entry so far was the newest one
	for i, span := range p.log {
		if span.Time.Before(t) {
			search.last = span.Last
			continue
		}
		search.seen = max(search.seen, search.last)
		err := r.readLog(ctx, span, func(piece *archivepb.Log) error {
			if complete = (time.Time{}); piece.Chain != 0 {
				complete = span.Time
			}
			return search.scan(entriesOf(piece))
		})
		if err != nil {
			return 0, err
		}
		if search.now > search.target && (i+1 == len(p.log) || !p.log[i+1].Time.Equal(span.Time)) {
			return search.last, nil
		}
	}
	if complete = later(complete, p.base().Time); complete.Before(t) && p.current != (marker{}) {
		if err := p.current.check(ctx, r.Store); err != nil {
			return 0, err
		}
		complete = later(complete, p.current.time)
	}
	if complete.Before(t) {
		return 0, unknownAfter(p.last, later(complete, time.Unix(0, search.now)))
	}
	return search.last, nil
}

// timeSearch follows the time of the cluster through entries.
type timeSearch struct {
	target, now int64 // in Unix nanoseconds
	// seen is the last entry that was scanned, and last the last one that is not after target.
	seen, last raft.Index
}

func (s *timeSearch) scan(entries []raft.Entry) error {
	for _, entry := range entries {
		if entry.ID.Index <= s.seen {
			continue
		}
		if entry.Kind == raft.EntryCommand {
			c, err := command.Decode(entry.Data)
			if err != nil {
				return err
			}
			if s.now = max(s.now, c.Time); c.GetSetTime() != nil {
				s.now = c.Time
			}
		}
		if s.seen = entry.ID.Index; s.now <= s.target {
			s.last = s.seen
		}
	}
	return nil
}
