package rqlite_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/rsqld/rsqld/testcluster/whole"
)

// Without a length, a client of HTTP/1.0 takes the end of the connection for that of the file.
func TestDownloadsHaveLength(t *testing.T) {
	withSites(t, whole.Options{Nodes: 1}, func(t *testing.T, c *whole.Cluster, sites []site) {
		c.Leader().Exec("create table t as select randomblob(30000) a")
		for _, query := range []string{"", "compress", "fmt=sql", "fmt=sql&compress"} {
			conn, err := c.HTTPTransport().DialContext(t.Context(), "tcp", sites[1].address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			fmt.Fprintf(conn, "GET /db/backup?%s HTTP/1.0\r\n\r\n", query)
			response, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(response.Body)
			want := send(t, sites[1], "GET", "/db/backup?"+query, "").body
			if err != nil || string(got) != want || response.ContentLength < 30000 {
				t.Errorf("%q: %d of %d bytes, length %d, %v", query, len(got), len(want), response.ContentLength, err)
			}
		}
	})
}
