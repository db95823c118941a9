package driver

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/transport/client"
)

// searchLimit limits the time of a search.
type searchLimit struct {
	total       time.Duration
	withTimeout func(context.Context, time.Duration) (context.Context, context.CancelFunc)
	// dial is a shorter limit for connecting, or zero. It does not apply to the Hello: one that arrived after the
	// driver has given it up would end the relay of the session.
	dial time.Duration
}

var (
	// toConnect is the limit for a session without a node. It waits for the lookups of host names.
	toConnect = searchLimit{total: ConnectTimeout, withTimeout: client.WithTimeout}
	// toMove is the limit for a session that has a node. A slow lookup continues, and a later search uses its answer.
	toMove = searchLimit{total: GreetTimeout, withTimeout: context.WithTimeout}
)

// search opens a session at the first of some addresses that answers within limit, and records which ones have failed.
//
// It connects to several addresses in parallel (see dialAll), but exchanges Hello and Welcome with one node at a time:
// two nodes must never open the same session.
//
// If the caller's context ends first, the error has ClassCancelled. It also wraps ErrUnreachable, since no node has answered.
func (c *Connector) search(caller context.Context, limit searchLimit, addresses []string, earlier resumption) (*greeting, error) {
	ctx, cancel := limit.withTimeout(caller, limit.total)
	defer cancel()
	dialing := ctx
	if limit.dial > 0 {
		dialing, cancel = context.WithTimeout(ctx, limit.dial)
		defer cancel()
	}
	var failures []error
	waiting := slices.Clone(addresses)
	for a := range c.dialAll(dialing, addresses) {
		var g *greeting
		late, err := causeOf(dialing) != nil, a.err
		if err == nil {
			g, err = c.greet(ctx, a.stream, a.address, earlier)
		}
		at := slices.Index(waiting, a.address)
		switch cause := causeOf(caller); {
		case err == nil:
			for _, overtaken := range waiting[:at] {
				c.routes.failed(overtaken, 0, balance.Lost)
			}
			return g, nil
		case errors.Is(err, ErrNoDatabase): // the node has asked the leader, so all others would say the same
			return nil, err
		case cause != nil: // err tells nothing about the node, which may be healthy
			c.routes.doubt(waiting[:at+1]...)
			if client.IsLookup(err) {
				failures = append(failures, err)
			}
			return nil, interruptedConnect(cause, a.address, failures)
		case late && (a.address != addresses[0] || limit.dial > 0): // it had no time
			c.routes.doubt(a.address)
		case !errors.Is(err, ErrDenied):
			c.routes.failed(a.address, 0, faultOf(err))
		}
		waiting = slices.Delete(waiting, at, at+1)
		failures = append(failures, fmt.Errorf("%s: %w", a.address, err))
	}
	return nil, &unreachableError{failures}
}

// faultOf returns the reason to avoid an address at which no session was opened.
func faultOf(err error) balance.Fault {
	if errors.Is(err, ErrStale) || errors.Is(err, ErrNoQuorum) {
		return balance.NotReady
	}
	return balance.Lost
}

// interruptedConnect returns the error of a search for a node that ended with its context, while it waited for address.
// failures are those of earlier addresses.
func interruptedConnect(cause error, address string, failures []error) *Error {
	ended := interrupted(cause)
	ended.Message += " while connecting to " + address
	for _, failure := range failures {
		ended.Message += "; " + failure.Error()
	}
	ended.cause = errors.Join(cause, &unreachableError{failures})
	return ended
}

// arrival is the result of an attempt to connect.
type arrival struct {
	address string
	stream  Stream
	err     error
}

// dialAll connects to addresses and yields each attempt that has succeeded or failed. It starts an attempt when Stagger
// has passed since the previous one, or when no attempt is running: a machine that is switched off does not refuse a
// connection, it just does not answer. All remaining attempts fail when ctx ends.
func (c *Connector) dialAll(ctx context.Context, addresses []string) iter.Seq[arrival] {
	return func(yield func(arrival) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var racing sync.WaitGroup
		arrivals := make(chan arrival, len(addresses))
		defer func() {
			cancel()
			racing.Wait()
			close(arrivals)
			for a := range arrivals {
				if a.err == nil {
					c.streams.end(a.stream)
				}
			}
		}()
		start := func(address string) {
			racing.Go(func() {
				s, err := c.streams.connect(ctx, address)
				arrivals <- arrival{address, s, err}
			})
		}
		ticker := time.NewTicker(Stagger)
		defer ticker.Stop()
		for started, arrived := 0, 0; arrived < len(addresses); {
			if started == arrived { // no attempt is running
				start(addresses[started])
				started++
			}
			select {
			case a := <-arrivals:
				arrived++
				if !yield(a) {
					return
				}
			case <-ticker.C:
				if started < len(addresses) {
					start(addresses[started])
					started++
				}
			}
		}
	}
}

// unreachableError contains the failures of all addresses in one line of text.
type unreachableError struct{ failures []error }

func (e *unreachableError) Error() string {
	var texts []string
	for _, failure := range e.failures {
		texts = append(texts, failure.Error())
	}
	return ErrUnreachable.Error() + ": " + strings.Join(texts, "; ")
}

func (e *unreachableError) Unwrap() []error { return append([]error{ErrUnreachable}, e.failures...) }
