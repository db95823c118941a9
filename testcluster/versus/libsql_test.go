package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestHTTPChecksAnswersOnOneConnection(t *testing.T) {
	const rows = `{"results":[{"type":"ok","response":{"result":{"rows":[[{"type":"text","value":"%s"}]]}}}]}`
	random := func() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }
	id := random().IntN(visits)
	cases := []struct {
		status     int
		body, want string
	}{
		{200, fmt.Sprintf(rows, visitor(id)), "<nil>"},
		{200, fmt.Sprintf(rows, visitor(id+1)), "instead of"},
		{200, `{"results":[{"type":"error","error":{"message":"no such table"}}]}`, "no such table"},
		{200, `{"results":[`, "decoding"},
		{503, "no leader", "503 Service Unavailable: no leader"},
	}
	peers := make(chan string, len(cases))
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if level := r.Header.Get("X-Rsqld-Level"); level != "session" {
			t.Errorf("the level is %q", level)
		}
		c := cases[len(peers)]
		peers <- r.RemoteAddr
		w.WriteHeader(c.status)
		io.WriteString(w, c.body)
	}))
	defer server.Close()
	client := newLibSQLClient(server.Listener.Addr().String(), "token", row{clients: 1, mode: "session"})
	defer client.CloseIdleConnections()
	for _, c := range cases {
		if err := workloads["http"].overHTTP(client, random()); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.body, err, c.want)
		}
	}
	for first := <-peers; len(peers) > 0; {
		if peer := <-peers; peer != first {
			t.Errorf("requests came from %s and from %s", first, peer)
		}
	}
}
