package names

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// LookupTimeout limits a lookup. By default, a resolver waits 5 s for each of up to three name servers, twice.
	LookupTimeout = 30 * time.Second
	// maxWorked is the number of addresses that are remembered for one name.
	maxWorked = 4
)

// Resolver returns the addresses of a host name.
type Resolver func(ctx context.Context, host string) ([]netip.Addr, error)

// LookupError means that DNS gave no address for a name.
type LookupError struct {
	Host string
	Err  error
}

func (e *LookupError) Error() string {
	cause, advice := e.Err.Error(), "check the name servers of this machine"
	if failure, is := errors.AsType[*net.DNSError](e.Err); is {
		cause = failure.Err
		if failure.IsNotFound {
			advice = "check the name and its record"
		}
	}
	return fmt.Sprintf("DNS does not resolve %q (%s): %s", e.Host, cause, advice)
}

func (e *LookupError) Unwrap() error { return e.Err }

// AnswerError means that no address of a name has connected, although DNS has answered.
type AnswerError struct {
	Host   string
	Answer []netip.Addr
	Former []netip.Addr // worked before, and are not in Answer
	Err    error        // of the attempts
}

func (e *AnswerError) Error() string {
	if len(e.Former) == 0 {
		return fmt.Sprintf("%v (DNS resolves %q to %v)", e.Err, e.Host, e.Answer)
	}
	return fmt.Sprintf("%v (DNS resolves %q to %v, and %v worked before: check the record)", e.Err, e.Host, e.Answer, e.Former)
}

func (e *AnswerError) Unwrap() error { return e.Err }

var errPending = errors.New("no name server has answered yet")

// Book contains what is known about names. It is safe for concurrent use.
type Book struct {
	life     context.Context
	resolver Resolver

	mu      sync.Mutex        // guards entries and their fields
	entries map[string]*entry // by host:port, because the nodes of one host may listen on different networks
}

type entry struct {
	answer  []netip.Addr // of the last lookup that succeeded
	worked  []netip.Addr // the most recent one first
	running *lookup
}

// lookup is one question to the resolver. answer and err are valid when done is closed.
type lookup struct {
	begun  time.Time
	done   chan struct{}
	answer []netip.Addr
	err    error
}

// NewBook returns an empty Book whose lookups end with life. If resolver is nil, it uses that of the system.
func NewBook(life context.Context, resolver Resolver) *Book {
	if resolver == nil {
		resolver = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	return &Book{life: life, resolver: resolver, entries: make(map[string]*entry)}
}

// entry returns the entry of an address, and creates it if necessary. The caller holds b.mu.
func (b *Book) entry(address string) *entry {
	if b.entries[address] == nil {
		b.entries[address] = new(entry)
	}
	return b.entries[address]
}

// Remember records that address was reached at ip. It ignores an address without a name.
func (b *Book) Remember(address string, ip netip.Addr) {
	host, _, err := net.SplitHostPort(address)
	if _, literal := parseHost(host); err != nil || literal || !ip.IsValid() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entry(address)
	e.worked = union([]netip.Addr{ip.Unmap()}, e.worked)
	e.worked = e.worked[:min(len(e.worked), maxWorked)]
}

// Worked returns where address was reached, the most recent place first.
func (b *Book) Worked(address string) []netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.entries[address]; e != nil {
		return slices.Clone(e.worked)
	}
	return nil
}

// Answer returns the addresses of the last lookup of address that succeeded.
func (b *Book) Answer(address string) []netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.entries[address]; e != nil {
		return slices.Clone(e.answer)
	}
	return nil
}

// begin returns the running lookup of an address, which it starts if necessary, and the addresses to try without its answer.
func (b *Book) begin(address, host string) (*lookup, []netip.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entry(address)
	if e.running == nil {
		e.running = &lookup{begun: time.Now(), done: make(chan struct{})}
		go b.run(e.running, e, host)
	}
	return e.running, union(e.answer, e.worked)
}

func (b *Book) run(l *lookup, e *entry, host string) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(b.life, LookupTimeout)
	defer cancel()
	found, err := b.resolver(ctx, host)
	if err == nil && len(found) == 0 {
		err = errors.New("the answer has no address")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e.running = nil
	if err != nil {
		l.err = &LookupError{host, err}
		return
	}
	e.answer = ordered(found, e.worked)
	l.answer = e.answer
}

// ordered sorts an answer: addresses that worked, then IPv4, on which nodes listen by default, then IPv6.
func ordered(answer, worked []netip.Addr) []netip.Addr {
	var four, six []netip.Addr
	for _, ip := range answer {
		if ip = ip.Unmap(); ip.Is4() {
			four = append(four, ip)
		} else {
			six = append(six, ip)
		}
	}
	all := union(four, six)
	return union(without(worked, without(worked, all)), all)
}

// without returns a new slice with the addresses of a that are not in b.
func without(a, b []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(a), func(ip netip.Addr) bool { return slices.Contains(b, ip) })
}

// union returns a new slice with the addresses of a and then those of b, each once.
func union(a, b []netip.Addr) (all []netip.Addr) {
	for _, ip := range slices.Concat(a, b) {
		if !slices.Contains(all, ip) {
			all = append(all, ip)
		}
	}
	return all
}

// parseHost returns the address of a host that is not a name. The empty host is the local machine.
func parseHost(host string) (ip netip.Addr, literal bool) {
	if host == "" {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	return ip.Unmap(), err == nil
}
