package whole

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
)

// compare stops all nodes and compares all their databases: the schema and the rows of every table, including internal ones
// and those of virtual tables.
func (c *Cluster) compare(admin *Client) {
	named, err := admin.namedDatabases()
	c.must(err)
	// The network is cut so that no entry is committed while the nodes stop one after another. If one was committed in
	// the last moment, for example the new address of a node, some nodes may lack it.
	c.Eventually("equal progress", func() bool {
		c.Network.Heal()
		// After the cut of an earlier round, a node refuses writes until it knows the next leader.
		c.Eventually("leader known to all", func() bool {
			return !slices.ContainsFunc(c.running(), func(n *Node) bool { return n.db.Status().Raft.Leader == 0 })
		})
		// The last entry is a write, so that all nodes have stored their applied index.
		c.must(admin.Exec(insert("last")))
		last := c.Leader().db.Status().Raft.Applied // Commit may not include the write yet
		equal := func() bool {
			return !slices.ContainsFunc(c.running(), func(n *Node) bool { return n.db.Status().Raft.Applied != last })
		}
		for range 100 {
			if time.Sleep(10 * time.Millisecond); equal() {
				break
			}
		}
		c.Network.Cut(func(int, int) bool { return true }, 0)
		time.Sleep(time.Second) // packets and entries that were on their way have arrived
		for _, n := range c.running() {
			if s := n.db.Status(); s.Raft.Applied != last {
				c.Logf("%v has applied %d instead of %d; its log ends at %v; it is unfit because of: %v", n, s.Raft.Applied, last, s.Raft.Last, s.Unfit)
			}
		}
		return equal()
	})
	c.checkDamage()
	var first []string
	for _, n := range c.running() {
		n.Stop()
		content, err := n.content(named)
		c.must(err)
		if first == nil {
			first = content
		}
		if text := difference(first, content); text != "" {
			c.Errorf("violation: the content of %v differs from that of the others:\n%s", n, text)
		}
	}
}

// difference returns the first lines in which two contents differ, or "".
func difference(a, b []string) string {
	i := 0
	for i < min(len(a), len(b)) && a[i] == b[i] {
		i++
	}
	if i == len(a) && i == len(b) {
		return ""
	}
	return fmt.Sprintf("%q\n%q", a[i:min(i+3, len(a))], b[i:min(i+3, len(b))])
}

// databaseName is the name of the SQLite file of each database.
const databaseName = "main.sqlite"

// content returns the rows of all tables of a stopped node, one per line: those of default, and of the databases with the given IDs.
func (n *Node) content(named []int64) (lines []string, err error) {
	patterns := []string{filepath.Join("*", databaseName)}
	for _, id := range named {
		patterns = append(patterns, filepath.Join("databases", "*", fmt.Sprint(id), "*", databaseName))
	}
	for _, pattern := range patterns {
		files, err := filepath.Glob(filepath.Join(n.Dir(), "db", pattern))
		if err != nil || len(files) != 1 {
			return nil, fmt.Errorf("%v has the files %v for %s, want one: %w", n, files, pattern, err)
		}
		rows, err := fileContent(files[0])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", files[0], err)
		}
		for _, row := range rows {
			lines = append(lines, pattern+": "+row)
		}
	}
	return lines, nil
}

// fileContent returns the schema and the rows of a database, one per line.
func fileContent(path string) (lines []string, err error) {
	conn, err := sqlite.Open(path, sqlite.Options{})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	tables, err := query(conn, "select name from sqlite_schema where type = 'table' and sql not like 'create virtual table%'")
	if err != nil {
		return nil, err
	}
	texts := []string{"pragma integrity_check", "select type, name, tbl_name, sql from sqlite_schema"}
	for _, table := range tables {
		texts = append(texts, fmt.Sprintf("select '%s', * from \"%[1]s\"", table))
	}
	for _, text := range texts {
		rows, err := query(conn, text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
		lines = append(lines, rows...)
	}
	return lines, nil
}

// render formats a value as text.
func render(v sqlite.Value) string {
	switch v.Type {
	case sqlite.Integer:
		return fmt.Sprint(v.Int)
	case sqlite.Float:
		return fmt.Sprint(v.Float)
	case sqlite.Blob:
		return fmt.Sprintf("x'%x'", v.Bytes)
	}
	return string(v.Bytes)
}

// query returns the rows of a query as text, sorted.
func query(conn *sqlite.Conn, text string) (rows []string, err error) {
	stmt, _, err := conn.Prepare(text)
	if err != nil {
		return nil, err
	}
	defer stmt.Release()
	for {
		more, err := stmt.Step()
		if err != nil || !more {
			slices.Sort(rows)
			return rows, err
		}
		var row []string
		for i := range stmt.ColumnCount() {
			row = append(row, render(stmt.Column(i)))
		}
		rows = append(rows, strings.Join(row, " "))
	}
}
