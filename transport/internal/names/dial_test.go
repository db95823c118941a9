package names

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const never = time.Hour

func ips(texts ...string) (all []netip.Addr) {
	for _, text := range texts {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// answering returns a resolver that answers after a delay. Without addresses, the name does not exist.
func answering(delay time.Duration, addresses ...string) Resolver {
	return func(ctx context.Context, host string) ([]netip.Addr, error) {
		if err := wait(ctx, delay); err != nil {
			return nil, err
		}
		if len(addresses) == 0 {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		return ips(addresses...), nil
	}
}

// dialMock connects at once with 10.0.0.1, 10.0.0.2 and ::2. 10.0.0.8 refuses, and all others are silent.
func dialMock(ctx context.Context, to netip.AddrPort) (string, error) {
	switch to.Addr().String() {
	case "10.0.0.1", "10.0.0.2", "::2":
		return to.String(), nil
	case "10.0.0.8":
		return "", errors.New("refused")
	}
	return "", fmt.Errorf("silent: %w", wait(ctx, never))
}

func TestDial(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for name, c := range map[string]struct {
		worked   []string
		resolver Resolver
		want     string // the address, or a part of the error
		after    time.Duration
	}{
		"a lookup longer than the timeout": {nil, answering(12*s, "10.0.0.1"), "10.0.0.1:4001", 12 * s},
		"the rest of the timeout":          {nil, answering(12*s, "10.0.0.9"), "silent: context deadline exceeded", 17 * s},
		"a silent first address":           {nil, answering(0, "10.0.0.9", "10.0.0.1"), "10.0.0.1:4001", stagger},
		"a refusing first address":         {nil, answering(0, "10.0.0.8", "::2"), "[::2]:4001", 0},
		"IPv4 first":                       {nil, answering(0, "::2", "::ffff:10.0.0.1"), "10.0.0.1:4001", 0},
		"what worked first":                {[]string{"10.0.0.2"}, answering(0, "10.0.0.1", "10.0.0.2"), "10.0.0.2:4001", 0},
		"the answer replaces what worked":  {[]string{"10.0.0.2"}, answering(50*ms, "10.0.0.1"), "10.0.0.1:4001", 50 * ms},
		"a late answer, silence before":    {[]string{"10.0.0.9"}, answering(3*s, "10.0.0.1"), "10.0.0.1:4001", 3 * s},
		"a late answer, a refusal before":  {[]string{"10.0.0.8"}, answering(500*ms, "10.0.0.1"), "10.0.0.1:4001", 500 * ms},
		"a silent answer, a known address": {[]string{"10.0.0.1"}, answering(0, "10.0.0.9"), "10.0.0.1:4001", answerLead},
		"a refused answer, a known one":    {[]string{"10.0.0.1"}, answering(0, "10.0.0.8"), "10.0.0.1:4001", 0},
		"a wrong answer":                   {nil, answering(0, "10.0.0.8"), `refused (DNS resolves "db.test" to [10.0.0.8])`, 0},
		"nothing works":                    {[]string{"10.0.0.9"}, answering(0, "10.0.0.8"), "[10.0.0.8], and [10.0.0.9] worked before", 5 * s},
		"silent DNS, a known address":      {[]string{"10.0.0.1"}, answering(never), "10.0.0.1:4001", stagger},
		"no record, a known address":       {[]string{"10.0.0.1"}, answering(0), "10.0.0.1:4001", 0},
		"silent DNS, a refusal":            {[]string{"10.0.0.8"}, answering(never), `refused; DNS does not resolve "db.test"`, lookupTimeout},
		"silent DNS":                       {nil, answering(never), `DNS does not resolve "db.test"`, LookupTimeout},
		"no record":                        {nil, answering(0), `DNS does not resolve "db.test" (no such host): check the name and`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				book := NewBook(t.Context(), c.resolver)
				for _, ip := range ips(c.worked...) {
					book.Remember("db.test:4001", ip)
				}
				outer, stop := WithTimeout(t.Context(), 10*s)
				defer stop()
				ctx, cancel := WithTimeout(outer, 5*s)
				defer cancel()
				begun := time.Now()
				got, err := Dial(ctx, book, "db.test:4001", dialMock, func(string) {})
				if err != nil {
					got = err.Error()
				} else if first := book.Worked("db.test:4001")[0]; first != netip.MustParseAddrPort(got).Addr() {
					t.Errorf("remembers %v", first)
				}
				if took := time.Since(begun); !strings.Contains(got, c.want) || took != c.after {
					t.Errorf("got %q after %v, want %q after %v", got, took, c.want, c.after)
				}
			})
		})
	}
}

// A deadline of the caller ends the wait, but not the lookup.
func TestLookupOutlastsAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		book := NewBook(t.Context(), answering(4500*time.Millisecond, "10.0.0.1"))
		for attempt := 1; attempt <= 5; attempt++ {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := Dial(ctx, book, "db.test:4001", dialMock, func(string) {})
			cancel()
			if attempt < 5 && !(IsLookup(err) && errors.Is(err, context.DeadlineExceeded)) || attempt == 5 && err != nil {
				t.Errorf("attempt %d: %v", attempt, err)
			}
		}
	})
}

func TestSecondConnectionIsDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var both sync.WaitGroup
		both.Add(2)
		var all []string
		got, err := Dial(t.Context(), NewBook(t.Context(), answering(0, "10.0.0.1", "10.0.0.2")), "db.test:1",
			func(_ context.Context, to netip.AddrPort) (string, error) {
				both.Done()
				both.Wait()
				return to.String(), nil
			}, func(unused string) { all = append(all, unused) })
		all = append(all, got)
		if slices.Sort(all); err != nil || !slices.Equal(all, []string{"10.0.0.1:1", "10.0.0.2:1"}) {
			t.Errorf("got %v, %v", all, err)
		}
	})
}

func TestAddressesWithoutName(t *testing.T) {
	book := NewBook(t.Context(), answering(0))
	echo := func(_ context.Context, to netip.AddrPort) (string, error) { return to.String(), nil }
	for address, want := range map[string]string{
		"127.0.0.1:4001": "127.0.0.1:4001", ":4001": "127.0.0.1:4001", "[::1]:4001": "[::1]:4001",
		"": "", "127.0.0.1": "", "127.0.0.1:no such port": "", "127.0.0.1:70000": "",
	} {
		if got, err := Dial(t.Context(), book, address, echo, nil); got != want || (err == nil) != (want != "") {
			t.Errorf("%q is %q, %v; want %q", address, got, err, want)
		}
	}
}
