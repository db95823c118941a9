package watch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// collector follows the members of a cluster for a Hub.
type collector struct {
	hub  *Hub
	wake chan struct{} // holds a signal if there is a report or a failure

	mu      sync.Mutex // guards the field below
	members map[uint64]*followed
}

// followed is a member that the collector follows.
type followed struct {
	Member
	since, heard time.Time // the start, and the time of the last report
	arrived      *Report   // the newest report that is in no frame yet
	events       []Event   // those of all reports that are in no frame yet
	failed       error     // why the last attempt to follow it has ended
	lost         string    // the reason in the last frame, or empty
	role         string    // role, term and leader in the last frame
	stop         context.CancelFunc
}

// collect publishes frames until ctx ends.
func (h *Hub) collect(ctx context.Context) {
	c := &collector{hub: h, wake: make(chan struct{}, 1), members: make(map[uint64]*followed)}
	var following sync.WaitGroup
	defer following.Wait()
	next := time.Now().Add(gatherTime)
	for ctx.Err() == nil {
		members := c.follow(ctx, &following)
		if !sleep(ctx, time.Until(next)) {
			return
		}
		if frame, keeps := c.frame(members); frame != nil {
			next = time.Now().Add(Interval)
			h.publish(*frame, keeps)
		}
		select {
		case <-c.wake:
			sleep(ctx, togetherTime)
		case <-time.After(RestInterval + Interval):
		case <-ctx.Done():
		}
	}
}

// sleep waits until d has passed. It returns false if ctx ends before.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// follow starts to follow new members, and stops following removed ones. It returns the members if they have changed.
func (c *collector) follow(ctx context.Context, following *sync.WaitGroup) (changed []Member) {
	members := c.hub.source.Members()
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, f := range c.members {
		if !slices.Contains(members, f.Member) {
			f.stop()
			delete(c.members, id)
			changed = members
		}
	}
	for _, m := range members {
		if c.members[m.ID] != nil {
			continue
		}
		changed = members
		f := &followed{Member: m, since: time.Now()}
		own, cancel := context.WithCancel(ctx)
		f.stop = cancel
		c.members[m.ID] = f
		following.Go(func() { c.followOne(own, f) })
	}
	return changed
}

// followOne follows a member until ctx ends.
func (c *collector) followOne(ctx context.Context, f *followed) {
	newest := int64(0) // time of the newest event, by the clock of the member
	for {
		known := newest // a new connection repeats the events
		err := c.hub.source.Follow(ctx, f.ID, func(r Report) {
			c.mu.Lock()
			defer c.mu.Unlock()
			now := time.Now()
			behind := now.UnixMilli() - r.Now // the difference between the clocks, and the network delay
			for _, e := range r.Events {
				if e.At > known {
					newest = max(newest, e.At)
					e.At += behind
					f.events = append(f.events, e)
				}
			}
			r.Events, r.Now = nil, now.UnixMilli()
			f.arrived, f.heard, f.failed = &r, now, nil
			c.signal()
		})
		if ctx.Err() != nil {
			return
		}
		c.mu.Lock()
		f.failed = err
		c.mu.Unlock()
		c.signal()
		if !sleep(ctx, retryTime) {
			return
		}
	}
}

func (c *collector) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// frame returns what has changed since the last frame, or nil. important reports whether more has changed than numbers.
func (c *collector) frame(members []Member) (f *Frame, important bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	f = &Frame{Time: now.UnixMilli(), Members: members}
	important = members != nil
	lost := make(map[uint64]string)
	var events []Event
	for _, id := range slices.Sorted(maps.Keys(c.members)) {
		m := c.members[id]
		if m.arrived != nil {
			role := fmt.Sprint(m.arrived.Role, m.arrived.Term, m.arrived.Leader)
			important = important || role != m.role
			m.role = role
			f.Nodes = append(f.Nodes, *m.arrived)
			events = append(events, m.events...)
			m.arrived, m.events = nil, nil
		}
		reason, at := m.unreachable(now), now.UnixMilli()
		switch {
		case reason != "" && m.lost == "":
			if !m.heard.IsZero() { // otherwise it was lost before the page was opened
				events = append(events, Event{At: at, Kind: "problem", Text: m.Name + " does not answer."})
			}
			important = true
		case reason == "" && m.lost != "":
			events = append(events, Event{At: at, Kind: "note", Text: m.Name + " answers again."})
			important = true
		}
		if m.lost = reason; reason != "" {
			lost[id] = reason
		}
	}
	if important {
		f.Lost = lost
	}
	f.Events = c.hub.fresh(events)
	important = important || len(f.Events) > 0
	if !important && f.Nodes == nil {
		return nil, false
	}
	return f, important
}

// unreachable returns why a member counts as unreachable, or an empty text.
func (f *followed) unreachable(now time.Time) string {
	switch {
	case f.failed != nil:
		return fmt.Sprintf("%s cannot be reached: %v", f.Name, f.failed)
	case now.Sub(cmp.Or(f.heard, f.since)) >= silentTime:
		return f.Name + " does not answer"
	}
	return ""
}
