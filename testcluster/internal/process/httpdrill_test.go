package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// breaker is a proxy for the HTTP API of a process. It closes each connection after a random number of bytes in one of the two
// directions, so that requests and responses are lost completely or in part.
type breaker struct {
	target *Process
	socket net.Listener
	broken *atomic.Int64 // counts closed connections
	random chance
	group  sync.WaitGroup
}

func startBreaker(t *testing.T, target *Process, broken *atomic.Int64) *breaker {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &breaker{target: target, socket: socket, broken: broken}
	b.group.Go(func() {
		for {
			client, err := socket.Accept()
			if err != nil {
				return // the test has ended
			}
			b.group.Go(func() { b.connect(client) })
		}
	})
	t.Cleanup(func() {
		socket.Close()
		b.group.Wait()
	})
	return b
}

// connect copies between a client and the process until one of them or the proxy closes the connection.
func (b *breaker) connect(client net.Conn) {
	defer client.Close()
	url, err := b.target.URL()
	if err != nil {
		return
	}
	server, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		return // the process is down
	}
	defer server.Close()
	const most = 10_000 // about fifteen requests
	var copying sync.WaitGroup
	relay := func(to, from net.Conn) {
		copied, _ := io.CopyN(to, from, int64(b.random.intN(most)))
		if copied > 0 {
			b.broken.Add(1)
		}
		client.Close()
		server.Close()
	}
	copying.Go(func() { relay(server, client) })
	copying.Go(func() { relay(client, server) })
	copying.Wait()
}

// keyed inserts numbers over HTTP, into one database after the other. An Idempotency-Key is used once in each database.
type keyed struct {
	*testing.T
	urls, databases []string
	token           string
	next, confirmed atomic.Int64
	attempts        atomic.Int64
}

// write inserts numbers up to last.
func (k *keyed) write(ctx context.Context, last int64) {
	client := &http.Client{Transport: &http.Transport{}, Timeout: 3 * time.Second}
	defer client.CloseIdleConnections()
	for n := k.next.Add(1); n <= last; n = k.next.Add(1) {
		for at := int(n); ; at++ {
			k.attempts.Add(1)
			err := k.insert(ctx, client, k.urls[at%len(k.urls)], n)
			if err == nil {
				break
			}
			if ctx.Err() != nil || errors.Is(err, errFinal) {
				k.Errorf("number %d: %v", n, err)
				return
			}
		}
		k.confirmed.Add(1)
	}
}

// errFinal is wrapped by errors of writes that must not fail.
var errFinal = errors.New("a final error")

// insert sends one request.
func (k *keyed) insert(ctx context.Context, client *http.Client, url string, n int64) error {
	body := fmt.Sprintf(`{"requests":[{"type":"execute","stmt":{"sql":"insert into once values(%d)"}},{"type":"close"}]}`, n)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/v2/pipeline", strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+k.token)
	r.Header.Set("Content-Type", "application/json")
	count := int64(len(k.databases))
	r.Header.Set("X-Namespace", k.databases[n%count])
	// Go's client repeats requests with this header itself after some errors. So does the loop in write.
	r.Header.Set("Idempotency-Key", fmt.Sprintf("number %d", n/count))
	response, err := client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	received, err := io.ReadAll(response.Body)
	text := string(received)
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusOK && strings.Contains(text, `"affected_row_count":1`):
		return nil
	case response.StatusCode == http.StatusServiceUnavailable:
		return errors.New(text)
	}
	for _, code := range []string{"NO_QUORUM", "OUTCOME_UNKNOWN", "SHUTTING_DOWN", "SQLITE_BUSY"} {
		if strings.Contains(text, `"code":"`+code) {
			return errors.New(text)
		}
	}
	return fmt.Errorf("%w: %s %s", errFinal, response.Status, text)
}

// TestDrillKeys proves that writes with an Idempotency-Key are executed exactly once, although a proxy breaks the connections of
// their clients, the clients repeat them at other nodes, and leaders are killed.
func TestDrillKeys(t *testing.T) {
	long(t)
	const writers = 8
	writes, kills := int64(400), int64(1)
	if soaking {
		writes, kills = 10_000, 10
	}
	nodes := Trio(t, "--http", "127.0.0.1:0")
	n1 := nodes[0]
	databases := drillDatabases(t, n1.Config())
	for _, database := range databases {
		n1.In(database).Exec("create table once(n)")
	}
	k, broken := &keyed{T: t, databases: databases, token: n1.NewUser("shop", "write")}, new(atomic.Int64)
	for _, p := range nodes {
		k.urls = append(k.urls, "http://"+startBreaker(t, p, broken).socket.Addr().String())
	}
	ctx, cancel := context.WithTimeout(t.Context(), lasting(3*harness.Patience, 10*time.Minute))
	defer cancel()
	var writing sync.WaitGroup
	begun := time.Now()
	for range writers {
		writing.Go(func() { k.write(ctx, writes) })
	}
	for kill := range kills {
		harness.Eventually(t, "more writes", func(context.Context) error {
			if n := k.confirmed.Load(); n < (2*kill+1)*writes/(2*kills) {
				return fmt.Errorf("%d are confirmed", n)
			}
			return nil
		})
		leader := LeaderOf(t, nodes...)
		leader.Kill()
		LeaderOf(t, Except(nodes, leader)...)
		leader.Start()
	}
	writing.Wait()
	took := time.Since(begun)
	var total, distinct int64
	for i, database := range databases {
		total += n1.In(database).Value("select count(*) from once").(int64)
		distinct += n1.In(database).Value(fmt.Sprintf("select count(distinct n) from once where n %% %d = %d", len(databases), i)).(int64)
	}
	if total != writes || distinct != writes {
		t.Errorf("%d writes were confirmed, and there are %d rows with %d numbers in the right database", writes, total, distinct)
	}
	verified(t, nodes...)
	if broken.Load() == 0 || k.attempts.Load() == writes {
		t.Errorf("%d connections were broken, and no write was repeated", broken.Load())
	}
	report("keys writes=%d rows=%v distinct=%v attempts=%d broken_connections=%d kills=%d seconds=%.0f",
		writes, total, distinct, k.attempts.Load(), broken.Load(), kills, took.Seconds())
}
