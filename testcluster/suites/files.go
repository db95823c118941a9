package main

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/testcluster"
)

// files is a web service that returns the data source name for a database file that a suite opens. A cluster has one
// database, so each file has a cluster of its own, which begins with the content of the file. If there are more files
// than clusters, a new file gets the cluster of the oldest one.
type files struct {
	mu       sync.Mutex // guards the fields below
	clusters []*testcluster.Cluster
	names    []string // the file of each cluster
	next     int
}

// ServeHTTP implements [http.Handler]. The query parameter name is the path of the file.
func (f *files) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	name := r.FormValue("name")
	i := slices.Index(f.names, name)
	if i < 0 {
		i = f.next
		f.next = (i + 1) % len(f.clusters)
		f.names[i] = ""
		if err := fill(r.Context(), f.clusters[i], name); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		f.names[i] = name
	}
	io.WriteString(w, dsn(f.clusters[i]))
}

// serviceVariable has the URL of files. With it, this program is the RSQLD_FILES_COMMAND of a stand-in.
const serviceVariable = "RSQLD_SUITES_SERVICE"

// askService prints the data source name for a file, or ends the program with the error.
func askService(service, name string) {
	answer, err := http.Get(service + "/?name=" + url.QueryEscape(name))
	if err != nil {
		log.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		log.Fatalf("%s: %s (%v)", answer.Status, text, err)
	}
	fmt.Println(string(text))
}

// drops is a query for the statements that empty a database, children first. DROP TABLE also removes the statistics.
const drops = `SELECT coalesce(group_concat('DROP ' || type || ' ' || quote(name), ';' ORDER BY rowid DESC), '')
	FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\_%' ESCAPE '\'`

// fill replaces the content of a cluster by that of a file, which may be missing.
func fill(ctx context.Context, c *testcluster.Cluster, name string) (err error) {
	content, err := read(ctx, name)
	if err != nil {
		return fmt.Errorf("reading %s: %w", name, err)
	}
	pool, err := sql.Open("rsqld", dsn(c))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	pool.SetMaxOpenConns(1)
	var drop string
	if err := pool.QueryRowContext(driver.WithLevel(ctx, driver.LevelLinearizable), drops).Scan(&drop); err != nil {
		return err
	}
	for _, text := range []string{"PRAGMA foreign_keys=OFF", "PRAGMA user_version=0;" + drop, content} {
		if _, err := pool.ExecContext(ctx, text); err != nil {
			return fmt.Errorf("loading %s: %w", name, err)
		}
	}
	return catchUp(ctx, c)
}

// catchUp waits until each node has applied all writes. The suite is another client than the writer, so its reads would not
// wait for them.
func catchUp(ctx context.Context, c *testcluster.Cluster) error {
	for i := range c.Size() {
		node := sql.OpenDB(c.Node(i + 1).Connector())
		_, err := node.ExecContext(driver.WithLevel(ctx, driver.LevelLinearizable), "SELECT 1")
		if err := errors.Join(err, node.Close()); err != nil {
			return err
		}
	}
	return nil
}

// read returns the content of a database file as SQL text.
func read(ctx context.Context, name string) (content string, err error) {
	if info, err := os.Stat(name); errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return "", nil
	}
	conn, err := sqlite.Open(name, sqlite.Options{})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	var text bytes.Buffer
	err = dump.Write(ctx, conn, &text, dump.Options{})
	return text.String(), err
}
