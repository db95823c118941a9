package names

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// stagger is the time after which the next address is tried in parallel. A lookup has the same lead over known addresses.
	stagger = 100 * time.Millisecond
	// lookupTimeout is the age up to which a lookup is awaited after all known addresses have failed. It is short, because these
	// addresses are probably right, and the caller tries them again.
	lookupTimeout = time.Second
	// answerLead is the time for which only the addresses in an answer are tried, unless all of them fail earlier. It is longer than
	// stagger, so that a former address that is near does not win against a new one that is far.
	answerLead = 500 * time.Millisecond
)

// Dial calls dial for the addresses of host:port, also in parallel, and returns the first connection. It passes further ones to
// discard. dial must return when its context ends, and its connection must not depend on that context.
//
// The error contains the failures of all addresses, and a [LookupError] if DNS gave no answer. Otherwise it is an
// [AnswerError].
func Dial[C any](ctx context.Context, b *Book, address string, dial func(context.Context, netip.AddrPort) (C, error),
	discard func(C),
) (none C, err error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return none, fmt.Errorf("address %q is not host:port: %w", address, err)
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return none, fmt.Errorf("address %q: %w", address, err)
	}
	if ip, literal := parseHost(host); literal {
		return dial(ctx, netip.AddrPortFrom(ip, uint16(port)))
	}
	l, known := b.begin(address, host)
	if len(known) == 0 && !await(ctx, l) {
		return none, failures{&LookupError{host, errPending}, context.Cause(ctx)}
	}
	r := &race[C]{host: host, port: uint16(port), dial: dial, waiting: known, worked: b.Worked(address),
		results: make(chan result[C])}
	ctx, cancel := context.WithCancel(ctx)
	won, err := r.run(ctx, l)
	cancel()
	for ; r.running > 0; r.running-- {
		if late := <-r.results; late.err == nil {
			discard(late.conn)
		}
	}
	if err == nil {
		b.Remember(address, won.ip)
	}
	return won.conn, err
}

// await waits for a lookup, and reports whether it ended before ctx.
func await(ctx context.Context, l *lookup) bool {
	defer suspend(ctx)()
	select {
	case <-l.done:
		return true
	case <-ctx.Done():
		return false
	}
}

// race contains the attempts of one call of Dial.
type race[C any] struct {
	host string
	port uint16
	dial func(context.Context, netip.AddrPort) (C, error)

	worked         []netip.Addr
	waiting, tried []netip.Addr
	running        int
	results        chan result[C]
}

type result[C any] struct {
	ip   netip.Addr
	conn C
	err  error
}

// run tries the waiting addresses until one succeeds. The answer of l replaces them when it arrives, and the addresses that
// worked follow it.
func (r *race[C]) run(ctx context.Context, l *lookup) (result[C], error) {
	var failed failures
	var unresolved error = &LookupError{r.host, errPending}
	answered := l.done
	var former []netip.Addr // worked, and are not in the answer
	var leadOver <-chan time.Time
	next := time.NewTimer(stagger - time.Since(l.begun))
	defer next.Stop()
	for answered != nil || r.running > 0 || len(r.waiting) > 0 {
		var overdue <-chan time.Time
		var ended <-chan struct{}
		if r.running == 0 && len(r.waiting) == 0 && len(r.tried) > 0 {
			overdue, ended = time.After(lookupTimeout-time.Since(l.begun)), ctx.Done()
		}
		select {
		case <-answered:
			answered, unresolved = nil, l.err
			if l.err == nil {
				r.waiting, former = without(l.answer, r.tried), without(r.worked, l.answer)
				leadOver = time.After(answerLead)
			}
		case <-leadOver:
			r.waiting = without(union(r.waiting, former), r.tried)
		case <-next.C:
		case one := <-r.results:
			r.running--
			if one.err == nil {
				return one, nil
			}
			failed = append(failed, one.err)
		case <-overdue:
			answered = nil
		case <-ended:
			answered = nil
		}
		if r.running == 0 && len(r.waiting) == 0 {
			r.waiting = without(former, r.tried)
		}
		if len(r.waiting) > 0 {
			r.startNext(ctx)
			next.Reset(stagger)
		}
	}
	if unresolved == nil {
		return result[C]{}, &AnswerError{r.host, l.answer, former, failed}
	}
	return result[C]{}, append(failed, unresolved)
}

func (r *race[C]) startNext(ctx context.Context) {
	ip := r.waiting[0]
	r.waiting, r.tried = r.waiting[1:], append(r.tried, ip)
	r.running++
	go func() {
		conn, err := r.dial(ctx, netip.AddrPortFrom(ip, r.port))
		r.results <- result[C]{ip, conn, err}
	}()
}

// failures are several errors in one line.
type failures []error

func (f failures) Error() string {
	var texts []string
	for _, err := range f {
		if !slices.Contains(texts, err.Error()) {
			texts = append(texts, err.Error())
		}
	}
	return strings.Join(texts, "; ")
}

func (f failures) Unwrap() []error { return f }

// IsLookup reports whether err contains a [LookupError].
func IsLookup(err error) bool { return errors.As(err, new(*LookupError)) }
