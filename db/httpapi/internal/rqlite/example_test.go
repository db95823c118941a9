package rqlite_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/rqlite"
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
	server := httptest.NewServer(rqlite.New(rqlite.Options{
		Session: func(r *http.Request) (*driver.Conn, func(bool), error) {
			conn, err := connector.Open(r.Context())
			return conn, func(bool) { conn.Close() }, err
		},
		Logger: slog.New(slog.DiscardHandler),
	}))
	defer server.Close()

	body := `["CREATE TABLE t(name TEXT)", ["INSERT INTO t VALUES(?)", "fiona"], "SELECT * FROM t"]`
	response, err := http.Post(server.URL+"/db/request", "application/json", strings.NewReader(body))
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(text))
	// Output: {"results":[{},{"last_insert_id":1,"rows_affected":1},{"columns":["name"],"types":["text"],"values":[["fiona"]]}]}
}
