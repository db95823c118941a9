package join

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/address"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

var seed = flag.Uint64("seed", 1, "first seed of the random tests")

// service models instances behind one name. Messages take a random time, and DNS gives random parts of the list.
type service struct {
	address.Network // only Lookup is used

	mu       sync.Mutex // guards the fields below
	random   *rand.Rand
	ips      []netip.Addr
	running  map[string]*applicant
	members  map[string]bool
	founders []*applicant
}

func (s *service) pause(ctx context.Context, longest time.Duration) bool {
	s.mu.Lock()
	d := time.Duration(s.random.Int64N(int64(longest)))
	s.mu.Unlock()
	return task.Sleep(ctx, d)
}

func (s *service) Lookup(ctx context.Context, _ string) (ips []netip.Addr, _ error) {
	s.pause(ctx, 300*time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range s.random.Perm(len(s.ips))[:1+s.random.IntN(len(s.ips))] {
		ips = append(ips, s.ips[i])
	}
	return ips, nil
}

func (s *service) send(ctx context.Context, to string, request *joinpb.JoinRequest) (*joinpb.JoinAnswer, error) {
	s.pause(ctx, 50*time.Millisecond)
	defer s.pause(ctx, 50*time.Millisecond)
	s.mu.Lock()
	a, isMember := s.running[to], s.members[to]
	s.mu.Unlock()
	switch {
	case isMember:
		return &joinpb.JoinAnswer{Cluster: make([]byte, 16)}, nil
	case a == nil:
		return nil, transport.ErrUnreachable
	}
	ctx, closeConnection := context.WithCancel(ctx)
	defer closeConnection()
	return a.answer(ctx, request, nil), nil
}

// run starts an instance at a random time, and returns when it is a member.
func (s *service) run(ctx context.Context, a *applicant) {
	s.pause(ctx, time.Second)
	s.mu.Lock()
	s.running[a.census.self] = a
	s.mu.Unlock()
	var initing sync.WaitGroup
	defer initing.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	initing.Go(func() { a.repeatInit(ctx, slog.New(slog.DiscardHandler)) })
	for members := []string(nil); len(members) == 0 && !task.IsClosed(a.found); members, _ = a.findMembers(ctx) {
		if !s.pause(ctx, 2*time.Second) {
			return
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members[a.census.self] = true
	if task.IsClosed(a.found) {
		s.founders = append(s.founders, a)
	}
}

// Whatever DNS answers, fewer voters than expected create no cluster, and fewer than twice as many exactly one.
func TestOneFounder(t *testing.T) {
	for run := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			s := &service{
				random: rand.New(rand.NewPCG(*seed, run)), running: map[string]*applicant{}, members: map[string]bool{},
			}
			list := address.List{Entries: []string{"app:4001"}, Nodes: 2 + s.random.IntN(3)}
			var all []*applicant
			voters := list.Nodes - 1 + s.random.IntN(list.Nodes+1)
			for i := range voters + s.random.IntN(3) {
				s.ips = append(s.ips, netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + i)}))
				isLearner := i >= voters
				all = append(all, newApplicant(fmt.Sprint(s.ips[i], ":4001"), list, isLearner, census{network: s, send: s.send}))
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			var running sync.WaitGroup
			for _, a := range all {
				running.Go(func() { s.run(ctx, a) })
			}
			running.Wait()
			clusters := voters / list.Nodes
			if len(s.founders) != clusters || len(s.members) != clusters*len(all) || clusters > 0 && s.founders[0].learner {
				t.Errorf("run %d: %d instances that expect %d have %d founders and %d members, or a learner as the founder",
					run, len(all), list.Nodes, len(s.founders), len(s.members))
			}
		})
	}
}

func TestCheckAnswered(t *testing.T) {
	silence := errors.New("no answer")
	four, noFour, noSix := reply{}, reply{err: silence}, reply{isIPv6: true, err: silence}
	for _, test := range []struct {
		replies   []reply
		isOneNode bool
		want      error
	}{
		{[]reply{four, noFour}, false, silence},
		{[]reply{four, noFour}, true, nil},
		{[]reply{four, four, noSix}, false, nil},
		{[]reply{noFour, noSix}, true, silence},
	} {
		if got := checkAnswered(test.replies, test.isOneNode); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

// A learner waits for a voter that starts late, whether it is alone behind a name or the first of a list.
func TestLearnerNeverFounds(t *testing.T) {
	const learner, voter = "192.0.2.1:4001", "192.0.2.2:4001"
	for _, entries := range [][]string{{"app:4001"}, {learner, voter}} {
		synctest.Test(t, func(t *testing.T) {
			s := &service{
				random: rand.New(rand.NewPCG(*seed, 0)), running: map[string]*applicant{}, members: map[string]bool{},
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			var running sync.WaitGroup
			for _, self := range []string{learner, voter} {
				s.mu.Lock()
				s.ips = append(s.ips, netip.MustParseAddrPort(self).Addr())
				s.mu.Unlock()
				list := address.List{Entries: entries, Nodes: 1}
				a := newApplicant(self, list, self == learner, census{network: s, send: s.send})
				running.Go(func() { s.run(ctx, a) })
				time.Sleep(20 * time.Second)
			}
			running.Wait()
			if len(s.founders) != 1 || s.founders[0].learner || len(s.members) != 2 {
				t.Errorf("%v: %d founders and %d members, or a learner as the founder",
					entries, len(s.founders), len(s.members))
			}
		})
	}
}
