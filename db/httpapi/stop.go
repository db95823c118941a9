package httpapi

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
)

const (
	// failedChecks is the number of failed checks after which HAProxy and Kubernetes give up a server by default.
	failedChecks = 3
	// checkSlack is the time by which a check may be late, and in which a balancer acts on it.
	checkSlack = time.Second
	// maxWithdrawal leaves half of the 30 s that service managers usually grant for the rest of a stop.
	maxWithdrawal = 15 * time.Second
	// maxPollers is the number of addresses whose checks are followed.
	maxPollers = 256
	// onceParameter marks a check of /readyz whose sender directs no HTTP requests to this node.
	onceParameter = "once"
)

// withdrawer is a Node that takes part in a planned stop, as [github.com/rsqld/rsqld/db.Node] does.
type withdrawer interface {
	Withdraw(context.Context) (resume func())
	IsAlone() bool
}

// Withdraw makes the node not ready until Close, and waits until the load balancers that poll /readyz have noticed: for
// three of their checks, but at most for 15 s or until ctx ends. A leader hands over meanwhile. Without such a balancer,
// or without another member for it to use, Withdraw returns at once. All requests are still served. A planned stop
// calls Withdraw, Drain and Server.Close in this order.
func (a *API) Withdraw(ctx context.Context) {
	wait := a.pollers.timeToNotice()
	if node, is := a.node.(withdrawer); is && node.IsAlone() {
		wait = 0
	}
	if wait > 0 {
		a.log.Info("serving until the load balancers have noticed the stop", "wait", wait.Round(time.Millisecond))
	}
	a.withdrawFor(ctx, wait)
}

func (a *API) withdrawFor(ctx context.Context, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	isFirst := !a.stopping.Swap(true)
	if node, is := a.node.(withdrawer); is && isFirst {
		a.resume.Store(new(node.Withdraw(ctx)))
	}
	<-ctx.Done()
}

// Drain refuses new transactions that span requests, and waits until the open ones or ctx have ended. It precedes
// Server.Close.
func (a *API) Drain(ctx context.Context) {
	a.withdrawFor(ctx, 0)
	hrana.Drain(ctx, a.libsql)
}

// pollers contains the clients that take this node for ready, by their addresses.
type pollers struct {
	mu sync.Mutex
	by map[string]poller
}

type poller struct {
	last time.Time
	// gaps contains the times between the newest checks. Several programs may share an address, so the longest counts.
	gaps [4]time.Duration
}

// note records a check that has succeeded.
func (all *pollers) note(r *http.Request) {
	if r.URL.Query().Has(onceParameter) {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.by, func(_ string, p poller) bool { return time.Since(p.last) > maxWithdrawal+checkSlack })
	address := hostName(r.RemoteAddr)
	p, isKnown := all.by[address]
	switch {
	case isKnown:
		copy(p.gaps[1:], p.gaps[:])
		p.gaps[0] = time.Since(p.last)
	case all.by == nil:
		all.by = make(map[string]poller)
	case len(all.by) >= maxPollers:
		return
	}
	p.last = time.Now()
	all.by[address] = p
}

// timeToNotice returns the time in which all pollers notice that the node is not ready. A client that has asked only
// once, or has stopped asking, is no poller.
func (all *pollers) timeToNotice() (longest time.Duration) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, p := range all.by {
		if interval := slices.Max(p.gaps[:]); interval > 0 && time.Since(p.last) < 2*interval+checkSlack {
			longest = max(longest, failedChecks*interval+checkSlack)
		}
	}
	return min(longest, maxWithdrawal)
}
