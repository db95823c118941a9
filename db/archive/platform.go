package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// A restore may run on another platform than the cluster. Only entries that call an inexact function, such as ln(), can
// then have other results. Their database is suspect until an archived result chain proves the results equal. Before
// execution version 7 no chain covers them, and only a later snapshot can.

// ErrPlatform is wrapped, beside ErrSuspect, by the error for a database that needs the platform of its cluster.
var ErrPlatform = errors.New("an entry depends on the platform of the cluster")

// inexactCall describes the calls of inexact functions in a database that no chain has confirmed.
type inexactCall struct {
	functions []string
	platform  string
	// first and last are the oldest and the newest entry with such a call.
	first, last raft.Index
	// chained reports that a result chain can confirm all these calls.
	chained bool
}

func (c *inexactCall) Error() string {
	return fmt.Sprintf("the log calls %s() in %s, which %s may round differently than %s", strings.Join(c.functions, "(), "),
		entryRange(c.first, c.last), sqlite.Platform, cmp.Or(c.platform, "the cluster"))
}

func (c *inexactCall) Unwrap() error { return ErrPlatform }

// isForeign reports whether entries come from a cluster on another platform.
func (x *executor) isForeign(o *archivepb.Origin) bool {
	return o.GetPlatform() != "" && o.Platform != sqlite.Platform || engine.HasOtherFingerprint(x.set)
}

// noteInexact records the inexact calls of foreign entries that were executed.
func (x *executor) noteInexact(entries []raft.Entry, results []raft.Result) error {
	isForeign := x.isForeign(x.origin)
	if !isForeign && x.origin.GetPlatform() != "" {
		return nil
	}
	for i, result := range results {
		r, _ := result.(*model.Result)
		if r == nil || r.Effects.Inexact == "" || r.Repeated {
			continue
		}
		if !isForeign {
			x.unchecked = cmp.Or(x.unchecked, r.Effects.Inexact)
			break
		}
		c, err := command.Decode(entries[i].Data)
		if err != nil {
			return err
		}
		entry := model.Entry{Command: c}
		call := x.inexact[entry.Database()]
		if call == nil {
			call = &inexactCall{platform: x.origin.Platform, first: r.Index, chained: true}
			x.inexact[entry.Database()] = call
		}
		if !slices.Contains(call.functions, r.Effects.Inexact) {
			call.functions = append(call.functions, r.Effects.Inexact)
		}
		rolledBack := r.Err != nil && !r.Partial // all chains have the error
		call.last, call.chained = r.Index, call.chained && (r.Effects.Hash != 0 || rolledBack)
	}
	return nil
}

// confirmInexact forgets the calls up to an entry at which the chains of all databases but some are the archived ones.
func (x *executor) confirmInexact(index raft.Index, differing suspects) {
	maps.DeleteFunc(x.inexact, func(id model.DatabaseID, c *inexactCall) bool {
		return c.chained && c.last <= index && differing[id] == nil
	})
}

// suspects returns the databases whose results differ from those of the cluster, or may.
func (x *executor) suspects() suspects {
	all := suspects{}
	maps.Copy(all, x.differing)
	for id, call := range x.inexact {
		if all[id] != nil {
			all[id] = fmt.Errorf("%w; %w", all[id], call)
		} else {
			all[id] = call
		}
	}
	return all
}

// confirmAhead clears the databases that are suspect only because a restore ends within a span, before its chain. It
// executes the whole span beside the result.
func (r *Restorer) confirmAhead(ctx context.Context, h *History, got *result) error {
	var open []model.DatabaseID
	for _, d := range got.set.Databases() {
		if call, is := got.suspects[d.ID].(*inexactCall); is && call.chained && r.needs(d) {
			open = append(open, d.ID)
		}
	}
	if len(open) == 0 {
		return nil
	}
	whole := got.plan
	whole.last = whole.log[len(whole.log)-1].Last
	return r.executeAside(ctx, h, whole, func(ahead result) error {
		for _, id := range open {
			if _, exists := ahead.set.Chains()[id]; exists && ahead.suspects[id] == nil {
				delete(got.suspects, id)
			}
		}
		return nil
	})
}
