package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	kills  = 10
	prefix = "/registry/counters/"
	// retained is the number of revisions that kine never compacts.
	retained = 1000
	// progress is the number of updates that each server must acknowledge while a node is down.
	progress = 20
)

// kine is a server with its client.
type kine struct {
	*process
	*etcd.Client
	restarts int
}

func startKine(t *testing.T, dsn string) *kine {
	k := &kine{process: newProcess(t)}
	k.args = []string{os.Args[0], "-listen-address", k.address, "-compact-interval", "500ms"}
	k.env = []string{"KINE_SERVER=1", "RSQLD_FILES=" + filepath.Join(k.dir, "state.db") + "=" + dsn}
	k.start()
	var err error
	k.Client, err = etcd.New(etcd.Config{Endpoints: []string{k.address}, Logger: zap.NewNop()})
	check(t, err)
	t.Cleanup(func() { k.Close() })
	_, err = k.get(prefix)
	check(t, err)
	return k
}

// failedCompaction matches the message with which kine ends by design if it cannot finish the transaction of a compaction.
var failedCompaction = regexp.MustCompile(`level=fatal msg="Transaction (commit|rollback) failed`)

// supervise restarts a server after a failed compaction. Any other end fails the test.
func (k *kine) supervise() {
	select {
	case <-k.ended:
		if last := k.tail(5); !failedCompaction.MatchString(last) {
			k.t.Fatalf("kine has ended:\n%s", last)
		}
		k.restarts++
		k.start()
	default:
	}
}

func (k *kine) get(key string, options ...etcd.OpOption) (*etcd.GetResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return k.Get(ctx, key, options...)
}

// swap stores a value if the key has a revision, as Kubernetes does. With 0, it creates the key.
func (k *kine) swap(key, value string, revision int64) (*etcd.TxnResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	txn := k.Txn(ctx).If(etcd.Compare(etcd.ModRevision(key), "=", revision)).Then(etcd.OpPut(key, value))
	if revision != 0 {
		txn = txn.Else(etcd.OpGet(key))
	}
	return txn.Commit()
}

// update is a version of a key. Its value is a counter, followed by a name that no other attempt has.
type update struct {
	key, value string
	revision   int64
}

func (u update) counter() (int, error) {
	number, _, _ := strings.Cut(u.value, " ")
	return strconv.Atoi(number)
}

// history contains what the clients have seen.
type history struct {
	mu           sync.Mutex // guards the fields below
	acknowledged [2][]update
	watched      [2][]update
	reads        []update
	// newest is the highest revision of each key that a client has seen in the answer to a write or a read.
	newest map[string]int64
	// unknown contains the error of each value whose write has failed. It may have taken effect.
	unknown              map[string]error
	refused, failedReads int
}

func (h *history) with(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

// watch records the events of a server until the context ends.
func (h *history) watch(ctx context.Context, t *testing.T, events etcd.WatchChan, server int) {
	for answer := range events {
		if answer.Err() != nil && ctx.Err() == nil {
			t.Errorf("watch at server %d: %v", server, answer.Err())
		}
		for _, e := range answer.Events {
			u := update{string(e.Kv.Key), string(e.Kv.Value), e.Kv.ModRevision}
			h.with(func() { h.watched[server] = append(h.watched[server], u) })
		}
	}
}

// increment reads a counter at a server, and tries to store the next value there.
func (h *history) increment(k *kine, server int, key, name string) error {
	var least int64
	h.with(func() { least = h.newest[key] })
	got, err := k.get(key)
	if err != nil {
		h.with(func() { h.failedReads++ })
		return nil
	}
	read := update{key: key, value: "0"}
	if len(got.Kvs) > 0 {
		read.value, read.revision = string(got.Kvs[0].Value), got.Kvs[0].ModRevision
		h.with(func() { h.reads, h.newest[key] = append(h.reads, read), max(h.newest[key], read.revision) })
	}
	if read.revision < least {
		return fmt.Errorf("stale read at server %d: %v after revision %d", server, read, least)
	}
	counter, err := read.counter()
	if err != nil {
		return err
	}
	value := fmt.Sprint(counter+1, " ", name)
	answer, err := k.swap(key, value, read.revision)
	h.with(func() {
		switch {
		case err != nil:
			h.unknown[value] = err
		case answer.Succeeded:
			h.acknowledged[server] = append(h.acknowledged[server], update{key, value, answer.Header.Revision})
			h.newest[key] = max(h.newest[key], answer.Header.Revision)
		default:
			h.refused++
		}
	})
	return nil
}

// counts returns the number of updates that each server has acknowledged.
func (h *history) counts() (counts [2]int) {
	h.with(func() { counts = [2]int{len(h.acknowledged[0]), len(h.acknowledged[1])} })
	return counts
}

// verify compares the events of a watch with the answers to the clients and with the final state.
func (h *history) verify(events, final []update) error {
	acknowledged := slices.Concat(h.acknowledged[:]...)
	last, counters, watched := map[string]update{}, map[string]int{}, map[update]bool{}
	for i, u := range events {
		if i > 0 && u.revision <= events[i-1].revision {
			return fmt.Errorf("%v follows %v", u, events[i-1])
		}
		counters[u.key]++
		if counter, err := u.counter(); err != nil || counter != counters[u.key] {
			return errors.Join(err, fmt.Errorf("%v follows %v: an update is lost or doubled", u, last[u.key]))
		}
		if h.unknown[u.value] == nil && !slices.Contains(acknowledged, u) {
			return fmt.Errorf("%v has taken effect, although it was refused", u)
		}
		last[u.key], watched[u] = u, true
	}
	for _, u := range slices.Concat(acknowledged, h.reads) {
		if !watched[u] {
			return fmt.Errorf("%v was acknowledged or read, and is missing", u)
		}
	}
	if len(final) != len(last) || slices.ContainsFunc(final, func(u update) bool { return last[u.key] != u }) {
		return fmt.Errorf("the final state is %v, and the last events are %v", final, last)
	}
	return nil
}

// Two servers share a database while its leader is killed. A client at each of them increments the same counters.
func TestLeaderKilled(t *testing.T) {
	c := startCluster(t)
	_, err := c.run(c.addresses(), "database", "create", "kine")
	check(t, err)
	token, err := c.run(c.addresses(), "user", "add", "kine", "--database", "kine")
	check(t, err)
	dsn := "rsqld://" + token + "@" + c.addresses() + "/kine"
	servers := [2]*kine{startKine(t, dsn), startKine(t, dsn)}
	var old int64
	for i := range retained { // so that compactions run from the first kill on
		answer, err := servers[i%2].swap("/registry/old", "", old)
		if check(t, err); !answer.Succeeded {
			t.Fatalf("server %d does not find revision %d", i%2, old)
		}
		old = answer.Header.Revision
	}

	h := &history{newest: map[string]int64{}, unknown: map[string]error{}}
	var watchers, writers sync.WaitGroup
	watching, stopWatchers := context.WithCancel(t.Context())
	writing, stopWriters := context.WithCancel(t.Context())
	defer func() { stopWriters(); stopWatchers(); writers.Wait(); watchers.Wait() }()
	for i, k := range servers {
		events := k.Watch(watching, prefix, etcd.WithPrefix(), etcd.WithRev(old+1))
		watchers.Go(func() { h.watch(watching, t, events, i) })
		for _, key := range []string{prefix + "a", prefix + "b"} {
			writers.Go(func() {
				for n := 0; writing.Err() == nil; n++ {
					if err := h.increment(k, i, key, fmt.Sprint(key, " ", i, " ", n)); err != nil {
						t.Error(err)
						return
					}
					// The pause lets the other server win, and keeps the watches ahead of the compactions.
					time.Sleep(rand.N(20 * time.Millisecond))
				}
			})
		}
	}
	awaitProgress := func() {
		before := h.counts()
		until(t, func() error {
			servers[0].supervise()
			servers[1].supervise()
			if t.Failed() {
				t.FailNow()
			}
			if now := h.counts(); min(now[0]-before[0], now[1]-before[1]) < progress {
				return fmt.Errorf("the acknowledged updates went from %v to %v", before, now)
			}
			return nil
		})
	}
	for range kills {
		awaitProgress()
		leader := c.leader()
		leader.kill()
		awaitProgress()
		leader.start()
		c.await(leader)
	}
	awaitProgress()
	stopWriters()
	writers.Wait()

	for i, k := range servers {
		got, err := k.get(prefix, etcd.WithPrefix())
		check(t, err)
		var final []update
		for _, kv := range got.Kvs {
			final = append(final, update{string(kv.Key), string(kv.Value), kv.ModRevision})
		}
		until(t, func() (err error) { // the last events are on their way
			h.with(func() { err = h.verify(h.watched[i], final) })
			if err != nil {
				return fmt.Errorf("watch at server %d: %w", i, err)
			}
			return nil
		})
	}
	if _, err := servers[0].get("/registry/old", etcd.WithRev(old-retained+kills*progress)); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Errorf("an old revision is not compacted: %v", err)
	}
	for value, err := range h.unknown {
		t.Logf("the write of %q failed: %v", value, err)
	}
	t.Logf("kine: kills=%d acknowledged=%v refused=%d failed_writes=%d reads=%d failed_reads=%d restarts=%d",
		kills, h.counts(), h.refused, len(h.unknown), len(h.reads), h.failedReads, servers[0].restarts+servers[1].restarts)
}
