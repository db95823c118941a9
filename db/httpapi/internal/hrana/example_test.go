package hrana_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
)

func Example() {
	dir, err := os.MkdirTemp("", "rsqld-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	node, err := db.Open(context.Background(), db.Config{Data: dir, Listen: "127.0.0.1:0"})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(context.Background())
	connector := node.Connector()
	defer connector.Close()
	server := httptest.NewServer(hrana.New(hrana.Options{
		Session: func(r *http.Request) (*driver.Conn, func(bool), error) {
			conn, err := connector.Open(r.Context())
			return conn, func(bool) { conn.Close() }, err
		},
		User:   func(*http.Request) string { return "example" },
		Node:   uint64(node.ID()),
		Peer:   func(context.Context, uint64) (*url.URL, http.RoundTripper) { return nil, nil },
		Logger: slog.New(slog.DiscardHandler),
	}))
	defer server.Close()

	response, err := http.Post(server.URL+"/v3/cursor", "application/json", strings.NewReader(`{"batch":{"steps":[{"stmt":{"sql":"SELECT 7"}}]}}`))
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	fmt.Println(response.StatusCode)
	// Output: 200
}
