package longwrite

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/command"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/db/internal/cluster"
	"github.com/rsqld/rsqld/db/internal/disk"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/internal/share"
	"github.com/rsqld/rsqld/db/internal/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/replica"
)

const (
	// partBytes is the size of the parts of a command, which can be larger than a frame.
	partBytes = 1 << 20
	// retryTime is the time after which a node that did not answer is asked again.
	retryTime = 250 * time.Millisecond
	// slowestMember is how many times longer than the leader a majority may take, before default timeouts apply.
	slowestMember = 10
)

// Config contains what a Coordinator depends on.
type Config struct {
	Cluster   *cluster.Cluster
	Connected func(raft.ID) bool
	Databases *engine.Set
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
	ended chan struct{}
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
		coordinator: co, id: strconv.FormatUint(c.Seed, 16), own: own, ended: make(chan struct{}),
		whole: Part{
			After: max(co.config.Replica.Applied(), e.Applied()), User: user.Name(), Size: len(data), Content: data,
		},
		tally: tally{
			members: co.config.Replica.Status().Configuration, leader: co.config.Self, usesReserve: usesReserve,
			reports: make(map[raft.ID]Report),
		},
	}
	co.led.Store(w.id, w)
	co.follow(w.id, own)
	return w, nil
}

// Await lets the other members rehearse too. It returns the outcome on this node when that has no changes, or when the
// entry may be proposed. Default timeouts do not end it while the write makes progress.
func (w *Write) Await(ctx context.Context) (rehearsal.Outcome, *fault.Error) {
	config, began := &w.coordinator.config, time.Now()
	asking, stop := context.WithCancel(config.Life.Context())
	defer stop()
	answers := make(chan answer)
	for _, id := range w.tally.others() {
		config.Life.Go(func() { w.ask(asking, id, answers) })
	}
	if failed := w.awaitOwn(ctx, answers); failed != nil {
		return rehearsal.Outcome{}, failed
	}
	own := w.own.Outcome()
	if !own.HasChanges {
		return own, nil
	}
	w.tally.reports[config.Self] = reportOf(own)
	return own, w.awaitOthers(ctx, answers, began)
}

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
			if failed := w.tally.lackOfSpace(); failed != nil {
				return failed
			}
		case <-ctx.Done():
			return fault.Ended(ctx)
		}
	}
}

// awaitOthers waits until a majority has finished, and all other connected members have finished or had as long again.
func (w *Write) awaitOthers(ctx context.Context, answers <-chan answer, began time.Time) *fault.Error {
	took := func() time.Duration { return max(time.Since(began), model.LongTime) }
	patience := slowestMember * took()
	defer task.Extend(ctx, func() bool { return time.Since(began) < patience })()
	var overdue <-chan time.Time
	for {
		hasMajority, failed := w.tally.decide()
		if failed != nil || hasMajority && !w.tally.awaits(w.coordinator.config.Connected) {
			return failed
		}
		if hasMajority && overdue == nil {
			overdue = time.After(took())
			defer task.Extend(ctx, func() bool { return true })()
		}
		select {
		case a := <-answers:
			w.tally.reports[a.from] = a.report
		case <-time.After(retryTime): // a member may have lost its connection
		case <-overdue:
			return nil
		case <-ctx.Done():
			return fault.Ended(ctx)
		}
	}
}

// Discard rolls the write back on this node without delay. The caller has not proposed it.
func (w *Write) Discard() { w.own.Discard() }

// End lets all nodes discard what no entry adopts. The entry is applied here, was never proposed, or has an unknown
// outcome.
func (w *Write) End() {
	w.coordinator.led.Delete(w.id)
	close(w.ended)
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

// AwaitEnd waits while this node leads a write.
func (co *Coordinator) AwaitEnd(ctx context.Context, id string) *fault.Error {
	w, isLed := co.led.Load(id)
	if !isLed {
		return nil
	}
	select {
	case <-w.(*Write).ended:
		return nil
	case <-ctx.Done():
		return fault.Ended(ctx)
	}
}
