package httpapi_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/db/watch"
)

// events reads the messages of a stream of Server-Sent Events.
type events struct {
	*testing.T
	response *http.Response
	lines    *bufio.Scanner
}

func (s *service) watch(token string) *events { return s.stream("/v1/watch", token) }

func (s *service) stream(path, token string) *events {
	s.Helper()
	response := s.request("GET", path, bearer(token))
	s.Cleanup(func() { response.Body.Close() })
	if response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != "text/event-stream" {
		s.Fatalf("the stream: %s, %v", response.Status, response.Header)
	}
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, 16<<20)
	return &events{s.T, response, lines}
}

// next decodes the next message, or returns false at the end of the stream.
func (e *events) next(into any) bool {
	e.Helper()
	for e.lines.Scan() {
		if text, ok := strings.CutPrefix(e.lines.Text(), "data: "); ok {
			if err := json.Unmarshal([]byte(text), into); err != nil {
				e.Fatalf("%s: %v", text, err)
			}
			return true
		}
	}
	return false
}

// A node that has started without its disk founds a new cluster, which has revoked nothing.
func TestTokenOfAnotherCluster(t *testing.T) {
	token := serve(t, db.Config{}, httpapi.Options{}).control("user", "add", "ann")
	s := serve(t, db.Config{}, httpapi.Options{})
	for _, says := range []string{"the token is unknown to this cluster", "started without its disk"} {
		s.expect("GET", "/v1/user", bearer(token), http.StatusUnauthorized, says)
	}
}

// A page learns the role of its user.
func TestUser(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	s.expect("GET", "/v1/user", nil, http.StatusUnauthorized, "rsqld user add")
	for _, role := range []string{"read", "write", "admin"} {
		s.expect("GET", "/v1/user", bearer(s.control("user", "add", role+"-user", "role="+role)), http.StatusOK, `{"role":"`+role+`"}`)
	}
}

// A page receives the full state at once, then the history, and then each change. The stream ends when its user loses a right.
func TestWatch(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	s.expect("GET", "/v1/watch", nil, http.StatusUnauthorized, "rsqld user add")
	token, writer := s.control("user", "add", "reports", "role=read"), s.control("user", "add", "shop")
	stream := s.watch(token)
	var full watch.Frame
	if !stream.next(&full) || !full.Full || len(full.Nodes) != 1 || full.Nodes[0].Role != "leader" || full.Members[0].Name != s.node.Name() {
		t.Fatalf("the first message is %+v", full)
	}
	if text := fmt.Sprint(full.Events); !strings.Contains(text, "is the leader of term") {
		t.Errorf("the events do not contain the election: %s", text)
	}
	var past struct{ History []watch.Frame }
	if !stream.next(&past) || len(past.History) != 1 {
		t.Fatalf("the second message is %+v", past)
	}
	s.expect("GET", "/sql", statement(writer, "create table t(a)"), http.StatusOK, "")
	for applied := full.Nodes[0].Applied; ; {
		var frame watch.Frame
		if !stream.next(&frame) {
			t.Fatal("the stream has ended")
		}
		if len(frame.Nodes) == 1 && frame.Nodes[0].Applied > applied && frame.Nodes[0].Writes > 0 {
			break
		}
	}
	s.control("user", "set", "reports", "disabled=true")
	ended := time.AfterFunc(patience, func() { stream.response.Body.Close() })
	for stream.next(new(watch.Frame)) {
	}
	if !ended.Stop() {
		t.Error("a disabled user still receives the state")
	}
}

// The times on the way of a write add up to the duration of its request.
func TestPath(t *testing.T) {
	s := serve(t, db.Config{}, httpapi.Options{})
	token := s.control("user", "add", "shop")
	s.watch(token).next(new(watch.Frame)) // nodes trace entries only while a page is open
	began := time.Now()
	response, _ := s.post("/v3/pipeline", token, `{"requests":[{"type":"execute","stmt":{"sql":"create table if not exists t(a)"}},{"type":"close"}]}`)
	index, took := response.Header.Get("X-Rsqld-Index"), time.Since(began)
	_, body := s.send("GET", "/v1/path?index="+index, bearer(token))
	var path watch.Path
	if err := json.Unmarshal([]byte(body), &path); err != nil {
		t.Fatal(err)
	}
	var steps []string
	last := int64(0)
	for _, m := range path.Marks {
		steps = append(steps, m.What)
		if m.At < last {
			t.Errorf("%s is at %d µs, after a step at %d µs", m.What, m.At, last)
		}
		last = m.At
	}
	if got, want := strings.Join(steps, " "), "received appended stored committed applied answered"; got != want {
		t.Errorf("the steps are %s, want %s", got, want)
	}
	if sum := time.Duration(last) * time.Microsecond; sum > took || path.Leader != uint64(s.node.ID()) {
		t.Errorf("the steps took %v, the request %v; the leader is node %d", sum, took, path.Leader)
	}
	s.expect("GET", "/v1/path?index=x", bearer(token), http.StatusBadRequest, "X-Rsqld-Index")
}
