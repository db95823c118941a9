//go:build clients

package process

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

// cityTransaction adds one row.
var cityTransaction = []string{"begin", "select max(rowid) from city", "insert into city values('Lima', 1)", "commit"}

// A rolling restart behind the shipped file of HAProxy fails no request.
func TestProxiesRollingRestart(t *testing.T) {
	for name, edits := range map[string][]string{"tls": nil, "plain": {"default-server ssl", "#"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProxied(t)
			p.run("haproxy", "-db", "-f", p.write("haproxy.cfg", p.replace(p.haproxyConfig(), edits...)))
			url := "https://" + p.address
			var writes int64
			transactions := p.load(url, 4, cityTransaction, func() {
				writes = p.load(url, 2, cityTransaction[2:3], func() {
					time.Sleep(3 * time.Second) // until HAProxy has polled each node
					for _, n := range p.nodes {
						if code := n.Stop(); code != 0 {
							t.Errorf("%s has the exit code %d", n.Name, code)
						}
						n.Start()
					}
				})
			})
			t.Log(transactions, "transactions and", writes, "single writes")
			p.nodes[0].EventuallyValue(transactions+writes, "select count(*) from city")
		})
	}
}

// TestProxiesRates prints the rates through HAProxy and through rsqld proxy, in alternating rounds. Clients reach both
// without TLS.
func TestProxiesRates(t *testing.T) {
	p := newProxied(t)
	p.run("haproxy", "-db", "-f", p.write("haproxy.cfg", p.replace(p.haproxyConfig(), " ssl crt ", " # ")))
	urls := []string{"http://" + p.address, p.ownProxy()}
	for name, statements := range map[string][]string{
		"reads": cityTransaction[1:2], "writes": cityTransaction[2:3], "transactions": cityTransaction,
	} {
		for _, clients := range []int{1, 16} {
			const rounds = 3
			var done [2]int64
			for i := range 2 * rounds {
				done[i%2] += p.load(urls[i%2], clients, statements, func() { time.Sleep(time.Second) })
			}
			t.Logf("%s of %d clients: %d/s through HAProxy, %d/s through rsqld proxy",
				name, clients, done[0]/rounds, done[1]/rounds)
		}
	}
}

// ownProxy starts rsqld proxy, and returns its URL.
func (p *proxied) ownProxy() string {
	own := *p
	own.address = launch.Address(p.t)
	own.run(Binary, "proxy", "--listen", own.address, p.nodes[0].Address)
	return "http://" + own.address
}

// load lets clients repeat statements, one in each request, until during returns. It returns the number of repetitions.
// Any error fails the test.
func (p *proxied) load(url string, clients int, statements []string, during func()) int64 {
	var isOver atomic.Bool
	var done atomic.Int64
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			client := &http.Client{Timeout: time.Minute, Transport: p.client.Transport.(*http.Transport).Clone()}
			defer client.CloseIdleConnections()
			for stream := ""; !isOver.Load(); done.Add(1) {
				for _, sql := range statements {
					if err := p.execute(client, url, &stream, sql); err != nil {
						p.t.Errorf("%s: %v", sql, err)
						return
					}
				}
			}
		})
	}
	func() {
		defer running.Wait()
		defer isOver.Store(true)
		during()
	}()
	return done.Load()
}

func (p *proxied) execute(client *http.Client, url string, stream *string, sql string) error {
	body := fmt.Sprintf(`{"baton":%q,"requests":[{"type":"execute","stmt":{"sql":%q}}]}`, *stream, sql)
	r, err := http.NewRequest(http.MethodPost, url+"/v2/pipeline", strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+p.token)
	answer, err := client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || !strings.Contains(string(text), `"results":[{"type":"ok"`) {
		return fmt.Errorf("%s: %s, %v", answer.Status, text, err)
	}
	return json.Unmarshal(text, &struct{ Baton *string }{stream})
}
