package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/testcluster"
)

// The address of a demo's console works once. Its page can kill all nodes, and still receives the state of the cluster.
func TestDemoConsole(t *testing.T) {
	c, err := testcluster.Start(t.Context(), testcluster.Config{Nodes: 1, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	served, err := serveDemo(c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer http.DefaultClient.CloseIdleConnections()
	defer func() {
		if err := served.Close(); err != nil {
			t.Error(err)
		}
	}()
	base, code, _ := strings.Cut(served.(*servedDemo).url, "/#login=")
	send := func(method, path, token, body string) *http.Response {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		r, err := http.NewRequestWithContext(ctx, method, base+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response
	}
	if r := send("POST", "/console/demo/login", "", `{"code":"wrong"}`); r.StatusCode != http.StatusUnauthorized {
		t.Errorf("a wrong code: %s", r.Status)
	}
	var answer struct{ Token, Text string }
	login := send("POST", "/console/demo/login", "", `{"code":"`+code+`"}`)
	if err := json.NewDecoder(login.Body).Decode(&answer); err != nil || answer.Token == "" {
		t.Fatalf("the login: %s, %v", login.Status, err)
	}
	if r := send("POST", "/console/demo/login", "", `{"code":"`+code+`"}`); r.StatusCode != http.StatusUnauthorized {
		t.Errorf("a used code: %s", r.Status)
	}
	const kill = `{"commands":[["kill","n1"]]}`
	for _, path := range []string{"/console/demo/run", "/console/demo/read", "/console/demo/watch"} {
		if r := send(map[bool]string{true: "GET", false: "POST"}[strings.HasSuffix(path, "watch")], path, "guess", kill); r.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s without the token: %s", path, r.Status)
		}
	}
	lines := bufio.NewScanner(send("GET", "/console/demo/watch", answer.Token, "").Body)
	lines.Buffer(nil, 1<<20)
	if !lines.Scan() || !strings.Contains(lines.Text(), `"role":"leader"`) {
		t.Fatalf("the first message: %s", lines.Text())
	}
	for range 2 { // the second request extends the first
		if r := send("POST", "/console/demo/read", answer.Token, "{}"); r.StatusCode != http.StatusOK {
			t.Fatalf("starting the reads: %s", r.Status)
		}
	}
	for reads := regexp.MustCompile(`"reads":[1-9]`); !reads.MatchString(lines.Text()); {
		if !lines.Scan() {
			t.Fatalf("the stream shows no reads: %v", lines.Err())
		}
	}
	run := send("POST", "/console/demo/run", answer.Token, kill)
	if text, err := io.ReadAll(run.Body); err != nil || run.StatusCode != http.StatusOK || !strings.Contains(string(text), "n1 is dead") {
		t.Fatalf("killing the node: %s, %s, %v", run.Status, text, err)
	}
	for lines.Scan() {
		var f watch.Frame
		if text, is := strings.CutPrefix(lines.Text(), "data: "); is && json.Unmarshal([]byte(text), &f) == nil && len(f.Lost) == 1 {
			return
		}
	}
	t.Error("the stream has ended with the last node")
}

// The console leaves a dead node also for one that knows no leader.
func TestDemoConsoleWithoutLeader(t *testing.T) {
	c, err := testcluster.Start(t.Context(), testcluster.Config{Nodes: 3, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	entry, last := c.Node(1), c.Node(3)
	if err := errors.Join(c.Kill(2), c.Kill(1)); err != nil {
		t.Fatal(err)
	}
	for tick := time.Tick(20 * time.Millisecond); last.Status().Raft.Leader != 0; {
		<-tick
	}
	if (&servedDemo{Cluster: c}).connected(entry) != last {
		t.Error("the console does not use the last node")
	}
}
