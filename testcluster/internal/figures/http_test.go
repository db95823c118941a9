//go:build figures

package figures

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/process"
)

// httpRounds is the number of measurements per figure, and httpTime the duration of each.
const (
	httpRounds = 3
	httpTime   = 1500 * time.Millisecond
)

// TestFigureHTTP compares the requests per second of POST /v2/pipeline with those of the driver, in turns. All clients use the leader.
// It also measures batches of 100 rows, each of which is one transaction.
func TestFigureHTTP(t *testing.T) {
	nodes := process.Trio(t, "--http", "127.0.0.1:0")
	n1 := nodes[0]
	n1.Exec("create table f(id integer primary key, a)", "insert into f with recursive n(i) as (select 1 union all select i + 1 from n where i < 10000) select i, i from n")
	leader := process.LeaderOf(t, nodes...)
	url, err := leader.URL()
	if err != nil {
		t.Fatal(err)
	}
	token := n1.NewUser("bench", "write")
	const read, write = "select a from f where id = 77", "insert into f(a) values(1)"
	for _, sql := range []string{read, write} {
		for _, clients := range []int{1, 16, 64} {
			var web, native []float64
			for range httpRounds {
				web = append(web, rate(t, clients, func() (func() error, func()) { return postPipeline(t, url, token, pipelineOf(sql)) }))
				native = append(native, rate(t, clients, func() (func() error, func()) { return driverRequest(t, leader, sql) }))
			}
			fmt.Printf("figure=http sql=%q clients=%d http_per_second=%.0f driver_per_second=%.0f ratio=%.2f\n",
				sql, clients, median(web), median(native), median(web)/median(native))
		}
	}
	steps := []string{`{"stmt":{"sql":"BEGIN IMMEDIATE"}}`}
	for i := range 101 {
		sql := write
		if i == 100 {
			sql = "COMMIT"
		}
		steps = append(steps, fmt.Sprintf(`{"condition":{"type":"ok","step":%d},"stmt":{"sql":%q}}`, i, sql))
	}
	batch := `{"requests":[{"type":"batch","batch":{"steps":[` + strings.Join(steps, ",") + `]}},{"type":"close"}]}`
	for _, clients := range []int{1, 16} {
		var rates []float64
		for range httpRounds {
			rates = append(rates, rate(t, clients, func() (func() error, func()) { return postPipeline(t, url, token, batch) }))
		}
		fmt.Printf("figure=http_batches rows=100 clients=%d batches_per_second=%.0f\n", clients, median(rates))
	}
}

func pipelineOf(sql string) string {
	return fmt.Sprintf(`{"requests":[{"type":"execute","stmt":{"sql":%q}},{"type":"close"}]}`, sql)
}

// rate returns the requests per second of clients. open returns a function that executes one request, and one that ends the client.
func rate(t *testing.T, clients int, open func() (request func() error, end func())) float64 {
	t.Helper()
	var done atomic.Int64
	var working sync.WaitGroup
	var begun time.Time
	ready, begin := make(chan struct{}, clients), make(chan struct{})
	for range clients {
		working.Go(func() {
			request, end := open()
			defer end()
			err := request() // opens the connection
			ready <- struct{}{}
			<-begin
			for err == nil && time.Since(begun) < httpTime {
				if err = request(); err == nil {
					done.Add(1)
				}
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	for range clients {
		<-ready
	}
	begun = time.Now()
	close(begin)
	working.Wait()
	return float64(done.Load()) / time.Since(begun).Seconds()
}

// postPipeline returns a client that sends a pipeline over its own connection.
func postPipeline(t *testing.T, url, token, body string) (request func() error, end func()) {
	client := &http.Client{Transport: &http.Transport{}}
	return func() error {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v2/pipeline", strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/json")
		response, err := client.Do(r)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		received, err := io.ReadAll(response.Body)
		if err == nil && (response.StatusCode != http.StatusOK || bytes.Contains(received, []byte(`"code":`)) || !json.Valid(received)) {
			err = fmt.Errorf("%s: %.500s", response.Status, received)
		}
		return err
	}, client.CloseIdleConnections
}

// driverRequest returns a client of the driver that executes a statement in its own session.
func driverRequest(t *testing.T, node *process.Process, sql string) (request func() error, end func()) {
	connector, err := driver.NewConnector(node.Config())
	if err != nil {
		return func() error { return err }, func() {}
	}
	conn, err := connector.Open(t.Context())
	if err != nil {
		return func() error { return err }, func() { connector.Close() }
	}
	return func() error {
			_, err := harness.Query(context.Background(), conn, driver.LevelSession, sql)
			return err
		}, func() {
			conn.Close()
			connector.Close()
		}
}
