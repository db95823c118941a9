package longwrite

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/disk"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire"
)

const (
	// partBytes is the size of the parts of a command, which can be larger than a frame.
	partBytes = 1 << 20
	// retryTime is the time after which a node that did not answer is asked again.
	retryTime = 250 * time.Millisecond
)

// Config contains what a Coordinator depends on.
type Config struct {
	Cluster   *cluster.Cluster
	Connected func(raft.ID) bool
	Databases *engine.Set
	Disk      *disk.Monitor
	Life      *task.Lifetime
	Log       *slog.Logger
	Replica   *replica.Replica
	Self      raft.ID
}

// Coordinator is the part of a node in the long writes of all databases, as the leader and as a member.
type Coordinator struct {
	config Config
	// led contains each *Write that has not ended, by its id.
	led sync.Map
}

// New returns a Coordinator. It starts no goroutine.
func New(c Config) *Coordinator { return &Coordinator{config: c} }

// Write is a long write on the leader.
type Write struct {
	coordinator *Coordinator
	id          string
	// whole is the answer to the verb rehearsal with all of the command.
	whole Part
	own   *rehearsal.Rehearsal
	tally tally
	// spaces contains the disk space that the members had before the write, which may use their reserves.
	spaces      map[raft.ID]wire.Space
	usesReserve bool
	// rehearsing contains the raft.ID of each member that has begun.
	rehearsing sync.Map
	// lasts ends with End.
	lasts context.Context
	end   context.CancelFunc
}

// Lead begins to rehearse an encoded command on this node. The caller keeps all other entries of the database out of
// the log, and must call End.
func (co *Coordinator) Lead(e *engine.Engine, data []byte, user share.User) (*Write, error) {
	c, err := command.Decode(data)
	if err != nil {
		return nil, err
	}
	usesReserve := disk.UsesReserve(c)
	own, err := e.Rehearsals().Start(c, rehearsal.Options{User: user, UsesReserve: usesReserve})
	if err != nil {
		return nil, err
	}
	w := &Write{
		coordinator: co, id: strconv.FormatUint(c.Seed, 16), own: own,
		spaces: make(map[raft.ID]wire.Space), usesReserve: usesReserve,
		whole: Part{
			After: max(co.config.Replica.Applied(), e.Applied()), User: user.Name(), Size: len(data), Content: data,
		},
		tally: tally{
			members: co.config.Replica.Status().Configuration, leader: co.config.Self, connected: co.config.Connected,
			reports: make(map[raft.ID]Report),
		},
	}
	for _, id := range w.tally.others() {
		w.spaces[id] = co.config.Disk.SpaceOf(id)
	}
	w.lasts, w.end = context.WithCancel(co.config.Life.Context())
	co.led.Store(w.id, w)
	co.follow(w.id, own)
	return w, nil
}

// Await lets the other members rehearse too. It returns the outcome on this node when that has no changes, or when the
// entry may be proposed. Default timeouts do not end it while the write makes progress.
func (w *Write) Await(ctx context.Context) (rehearsal.Outcome, *fault.Error) {
	config, began := &w.coordinator.config, time.Now()
	answers := make(chan answer)
	for _, id := range w.tally.others() {
		config.Life.Go(func() { w.ask(w.lasts, id, answers) })
	}
	if failed := w.awaitOwn(ctx, answers); failed != nil {
		return rehearsal.Outcome{}, failed
	}
	own := w.own.Outcome()
	if !own.HasChanges {
		return own, nil
	}
	w.tally.reports[config.Self] = reportOf(own)
	if failed := w.awaitVoters(ctx, answers, time.Since(began)); failed != nil {
		return own, failed
	}
	w.judgeSpace(own.Need)
	// The connection of a voter that has just died lasts for some seconds.
	w.tally.connected = func(id raft.ID) bool { return w.hasBegun(id) && config.Connected(id) }
	return own, w.tally.refusal()
}

// IsComputed reports whether this node has finished, so that the write only waits for others.
func (w *Write) IsComputed() bool { return task.IsClosed(w.own.Finished()) }

// answer is the Report of a member.
type answer struct {
	from   raft.ID
	report Report
}

// ask asks a member to rehearse until it answers. One that has restarted begins again.
func (w *Write) ask(ctx context.Context, id raft.ID, answers chan<- answer) {
	for {
		report, failed := cluster.QueryOne[Report](ctx, w.coordinator.config.Cluster, id, "rehearse", w.id)
		if failed == nil {
			select {
			case answers <- answer{id, report}:
			case <-ctx.Done():
			}
			return
		}
		if !task.Sleep(ctx, retryTime) {
			return
		}
	}
}

// awaitOwn waits until this node has finished.
func (w *Write) awaitOwn(ctx context.Context, answers <-chan answer) *fault.Error {
	defer task.Extend(ctx, w.coordinator.config.Databases.WritersProgress)()
	for {
		select {
		case <-w.own.Finished():
			return nil
		case a := <-answers:
			w.tally.reports[a.from] = a.report
			// This node may meet any other failure too, and then has the better error.
			if failed := w.tally.refusal(); failed != nil && a.report.Filled {
				return failed
			}
		case <-ctx.Done():
			return fault.Ended(ctx)
		}
	}
}

// awaitVoters gives the voters that are rehearsing as much time again as this node has taken. One that finishes after
// the commit applies no other entry until then. The wait never makes the write miss its deadline.
func (w *Write) awaitVoters(ctx context.Context, answers <-chan answer, took time.Duration) *fault.Error {
	defer task.Extend(ctx, func() bool { return true })()
	patience := max(took, model.LongTime)
	if deadline, has := task.FixedDeadline(ctx); has {
		patience = min(patience, time.Until(deadline)/2)
	}
	overdue, recheck := time.After(patience), time.Tick(model.LongTime)
	hadTimeToBegin := false
	isAwaited := func(id raft.ID) bool { return w.hasBegun(id) || !hadTimeToBegin }
	for w.tally.refusal() == nil && slices.ContainsFunc(w.tally.silent(), isAwaited) {
		select {
		case a := <-answers:
			w.tally.reports[a.from] = a.report
		case <-recheck: // a voter may also have lost its connection
			hadTimeToBegin = true
		case <-overdue:
			return nil
		case <-ctx.Done():
			return fault.Ended(ctx)
		}
	}
	return nil
}

// hasBegun reports whether a member rehearses, or has reported.
func (w *Write) hasBegun(id raft.ID) bool {
	_, rehearses := w.rehearsing.Load(id)
	_, hasReported := w.tally.reports[id]
	return rehearses || hasReported
}

// judgeSpace adds a report for each voter without a result whose disk is too small for the write.
func (w *Write) judgeSpace(need uint64) {
	for id, s := range w.spaces {
		if r := w.tally.reports[id]; r.Hash == "" && !r.Filled && s.Free > 0 && !disk.Fits(s, need, w.usesReserve) {
			w.tally.reports[id] = Report{Filled: true, Failure: fmt.Sprintf(
				"the write needs %s, but %s are free, of which %s are reserved (limit disk.reserve)",
				disk.SizeText(max(need, 1<<20)), disk.SizeText(s.Free), disk.SizeText(s.Reserve))}
		}
	}
}

// Discard rolls the write back on this node without delay. The caller has not proposed it.
func (w *Write) Discard() { w.own.Discard() }

// End lets all nodes discard what no entry adopts. The entry is applied here, was never proposed, or has an unknown
// outcome.
func (w *Write) End() {
	w.coordinator.led.Delete(w.id)
	w.end()
}

// Part is the row of the verb rehearsal.
type Part struct {
	// After is the index up to which a member must have applied the log.
	After raft.Index `column:"after"`
	User  string     `column:"user"`
	// Size is that of the encoded command, of which Content is a part.
	Size    int    `column:"size"`
	Content []byte `column:"content"`
}

// Part returns the part of a write that begins at an offset.
func (co *Coordinator) Part(id string, offset uint64) (Part, *fault.Error) {
	w, isLed := co.led.Load(id)
	if !isLed {
		return Part{}, fault.Denied("the long write has ended")
	}
	p := w.(*Write).whole
	if offset >= uint64(p.Size) {
		return Part{}, fault.Protocol("the long write has %d bytes, and none at %d", p.Size, offset)
	}
	p.Content = p.Content[offset:min(int(offset)+partBytes, p.Size)]
	return p, nil
}

// AwaitEnd waits while this node leads a write. A member calls it as soon as it rehearses.
func (co *Coordinator) AwaitEnd(ctx context.Context, id string, member raft.ID) *fault.Error {
	w, isLed := co.led.Load(id)
	if !isLed {
		return nil
	}
	w.(*Write).rehearsing.Store(member, nil)
	select {
	case <-w.(*Write).lasts.Done():
		return nil
	case <-ctx.Done():
		return fault.Ended(ctx)
	}
}
