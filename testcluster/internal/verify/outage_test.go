//go:build verify

package verify

import (
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// outage is the state of a node that has lost the file of shop, and has skipped acknowledged entries of it.
const outage = "outage"

// checkOutage opens the state outage, and ends the outage in each way that a single node has. before contains the rows
// of the state stopped.
func (s *stores) checkOutage(t *testing.T, current programs, before map[string]string) {
	want := maps.Clone(before)
	lost := s.writeOutage(t, want)
	others := maps.Clone(want)
	delete(others, shop)
	t.Run("log", func(t *testing.T) {
		n := s.openOutage(t, current)
		s.checkRows(t, n, others)
		n.Stop(t)
		copyDir(t, filepath.Join(s.file(stopped), lost), filepath.Join(n.Data, lost))
		n.launch(t)
		n.in(shop).AwaitSuccess(t, "sql", "-c", "SELECT * FROM counter")
		s.checkRows(t, n, want)
	})
	t.Run("archive", func(t *testing.T) {
		n := s.openOutage(t, current)
		n.Run(t, "set", "cluster.upgrade=auto")
		stored := archive{dir: s.file(outage + ".archive"), key: n.archive.key}
		// The switch to version 12 must check the blobs of shop, so it waits for the restore.
		n.awaitExecution(t, max(servedVersion, s.old.Execution))
		n.in(shop).Run(t, stored.after("archive", "--yes", "restore")...)
		s.checkRows(t, n.awaitUpgrade(t), want)
		s.checkDatabases(t, n, stopped)
	})
}

// openOutage starts a copy of the state outage. That is held at its execution version, so the node may not be ready.
func (s *stores) openOutage(t *testing.T, p programs) *node {
	t.Helper()
	n := s.node
	s.copy(t, s.file(outage), n.Data)
	n.Program = p.rsqld
	n.launch(t)
	n.awaitOutage(t)
	return &n
}

// writeOutage lets the release write the state outage, and updates the rows of the databases that it changes. It
// returns the path of the lost file within the data directory.
func (s *stores) writeOutage(t *testing.T, rows map[string]string) (lost string) {
	n := s.open(t, s.old, stopped)
	n.Run(t, "set", "cluster.upgrade=manual") // the log repairs a file only in the execution version of its entries
	s.fill(t, n.in(shop), "skipped")
	rows[shop] = s.rows(t, n.in(shop))
	id := n.databaseID(t, shop)
	n.awaitArchive(t)
	n.Stop(t)

	copyDir(t, filepath.Join(s.file(stopped), "db"), filepath.Join(n.Data, "db"))
	file := glob(t, n.Data, "db/databases/*/"+id+"/*/main.sqlite")[0]
	check(t, os.Remove(file))
	n.start(t).awaitOutage(t)
	s.fill(t, n, "meanwhile")
	rows[""] = s.rows(t, n)
	n.awaitArchive(t)
	n.Stop(t)
	checkSkipped(t, n.Data, id)
	s.copy(t, n.Data, s.file(outage))
	return strings.TrimPrefix(file, n.Data)
}

// awaitOutage waits until the node has found that it cannot repair shop.
func (n *node) awaitOutage(t *testing.T) {
	t.Helper()
	n.Await(t, "the outage", func() error {
		_, err := n.in(shop).Try("sql", "-c", "SELECT * FROM counter")
		if err == nil {
			t.Fatal("the node serves a database without its file")
		}
		if strings.Contains(err.Error(), "no node has an intact copy") {
			return nil
		}
		return err
	})
}

// checkSkipped checks that the position in a data directory has version 2, and skipped entries of just one database.
func checkSkipped(t *testing.T, dir, id string) {
	t.Helper()
	stored := readFile(t, glob(t, dir, "db/databases/*/position")[0])
	position, err := harness.Decode("rsqld.command.v1.StoredPosition", []byte(stored[:len(stored)-crc32.Size]))
	check(t, err)
	var skipped []string
	for _, database := range position["databases"].([]any) {
		number := func(field string) int { // 0 if the field is missing
			n, _ := strconv.Atoi(fmt.Sprint(database.(map[string]any)[field]))
			return n
		}
		if number("skipped") > number("index") {
			skipped = append(skipped, fmt.Sprint(number("id")))
		}
	}
	if position["version"] != 2.0 || strings.Join(skipped, " ") != id {
		t.Fatalf("the position is %v, want version 2 with skipped entries of the database %s", position, id)
	}
}
