package offline

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The log of the tests creates the databases a and b and a table in each of the three by entry 7, which is durable. The entries
// 8 to 16 insert their index into a, b and default in turn. A power failure leaves a at 5, default at 10 and b at 15.
const (
	idA, idB              model.DatabaseID = 3, 4
	durable, newest, last raft.Index       = 7, 15, 16
)

var testCluster = identity.Cluster{1, 2}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func testLog(t *testing.T) []raft.Entry {
	configuration, err := raft.Configuration{Voters: []raft.ID{1, 2, 3}}.AppendBinary(nil)
	must(t, err)
	log := []raft.Entry{{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryConfiguration, Data: configuration}}
	add := func(c *commandpb.Command) {
		c.Version, c.Time = command.Version, int64(len(log))
		data, err := command.Encode(c)
		must(t, err)
		log = append(log, raft.Entry{ID: raft.EntryID{Term: 1, Index: raft.Index(len(log) + 1)}, Data: data})
	}
	add(&commandpb.Command{Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
		Cluster: testCluster[:], Member: &commandpb.Member{Id: 1, Name: "n1", Address: "127.0.0.1:1", PublicKey: []byte("key")},
		Token:     &commandpb.MintToken{Id: []byte("standing"), Key: make([]byte, 32), Standing: true},
		Authority: &commandpb.Authority{Number: 1, Certificate: []byte("authority")}, Execution: model.Newest().Execution(),
	}}})
	for _, name := range []string{"a", "b"} {
		add(&commandpb.Command{Body: &commandpb.Command_CreateDatabase{CreateDatabase: &commandpb.CreateDatabase{Name: name}}})
	}
	for index := raft.Index(5); index <= last; index++ {
		sql := fmt.Sprintf("insert into t values (%d) -- entry %[1]d.", index)
		if index <= durable {
			sql = "create table t(x)"
		}
		add(&commandpb.Command{Database: uint64([]model.DatabaseID{idB, model.DefaultID, idA}[index%3]),
			Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}}}})
	}
	return log
}

func openSet(t *testing.T, dir string) *engine.Set {
	set, err := engine.OpenSet(engine.Config{Dir: filepath.Join(dir, "db"), Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	return set
}

func applyAll(t *testing.T, set *engine.Set, log []raft.Entry) {
	for int(set.Applied()) < len(log) {
		_, err := set.Apply(log[set.Applied():])
		must(t, err)
	}
}

func named(dir string, id model.DatabaseID) string {
	return filepath.Join(dir, "db", "databases", "0", fmt.Sprint(id))
}

// unevenFiles returns a directory with the databases after the power failure. Each file is taken from another moment.
func unevenFiles(t *testing.T) string {
	source, dir, log := t.TempDir(), t.TempDir(), testLog(t)
	position := func(dir string) string { return filepath.Join(dir, "db", "databases", "0", "position") }
	replace := func(from, to string) {
		must(t, os.RemoveAll(to))
		must(t, os.CopyFS(to, os.DirFS(from)))
	}
	upTo := func(index raft.Index) {
		set := openSet(t, source)
		applyAll(t, set, log[:index])
		must(t, set.Close())
	}
	upTo(durable)
	replace(source, dir)
	before, err := os.ReadFile(position(source))
	must(t, err)
	upTo(10)
	replace(filepath.Join(source, "db", "1"), filepath.Join(dir, "db", "1"))
	upTo(newest)
	replace(named(source, idB), named(dir, idB))
	must(t, os.WriteFile(position(dir), before, 0o600))
	return dir
}

// crashed returns the directory of a node with a copy of files, whose log ends with an entry.
func crashed(t *testing.T, files string, node raft.ID, end raft.Index) string {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(files)))
	self := fmt.Sprintf(`{"format":1,"cluster":"%x","node":%d,"name":"n%[2]d","address":"127.0.0.1:%[2]d"}`, testCluster[:], node)
	must(t, os.WriteFile(filepath.Join(dir, "node.json"), []byte(self), 0o600))
	authority, err := identity.NewAuthority(testCluster)
	must(t, err)
	id, err := authority.NewIdentity(node)
	must(t, err)
	must(t, id.Save(filepath.Join(dir, "tls")))
	log, err := wal.Create(wal.Options{Dir: filepath.Join(dir, "wal"), Cluster: testCluster, Node: node, Seed: 1})
	must(t, err)
	for _, entry := range testLog(t)[:end] {
		must(t, log.Append(&raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry}}))
	}
	must(t, log.Mark())
	must(t, log.Close())
	return dir
}

// damageEntry flips a bit of an entry in the log.
func damageEntry(t *testing.T, dir string, index raft.Index) {
	path := filepath.Join(dir, "wal", "0000000000000001-0000000000000000.wal")
	content, err := os.ReadFile(path)
	must(t, err)
	content[bytes.Index(content, fmt.Appendf(nil, "entry %d.", index))] ^= 1
	must(t, os.WriteFile(path, content, 0o600))
}

func recoverFrom(t *testing.T, skip raft.Index, dirs ...string) (Choice, error) {
	var copies []Copy
	for _, dir := range dirs {
		c, err := Survey(dir)
		must(t, err)
		copies = append(copies, c)
	}
	c, err := Choose(copies)
	if c.Skip = skip; err == nil {
		_, err = Recover(c)
	}
	return c, err
}

// checkRows applies the log of a node to its databases and to empty ones, as a node that joins does. Plain SQLite must find the
// rows in both, and the same last entries.
func checkRows(t *testing.T, dir string, node raft.ID, want string) {
	t.Helper()
	log, found, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "wal"), Cluster: testCluster, Node: node, Seed: 1})
	must(t, err)
	entries := testLog(t)[:found.Log.Base.Index]
	for len(entries) < int(found.Log.Last.Index) {
		more, err := log.Entries(raft.Index(len(entries)+1), found.Log.Last.Index, 1<<20)
		must(t, err)
		entries = append(entries, more...)
	}
	must(t, log.Close())
	var rows, ends [2]string
	for i, dir := range []string{dir, t.TempDir()} {
		set := openSet(t, dir)
		applyAll(t, set, entries)
		for _, d := range set.Databases() {
			e, err := set.Engine(d.ID)
			must(t, err)
			backup, err := e.Backup(t.Context(), func(engine.BackupState) {})
			must(t, err)
			rows[i] += fmt.Sprintf("%s: %s; ", d.Name, rowsOfBackup(t, backup))
			ends[i] += fmt.Sprintln(e.AppliedTerm(), e.Chain())
			must(t, backup.Close())
		}
		must(t, set.Close())
	}
	if rows != [2]string{want, want} || ends[0] != ends[1] {
		t.Errorf("the survivor and a new node have %q and end with %q, want %q", rows, ends, want)
	}
}

func rowsOfBackup(t *testing.T, backup *engine.Backup) string {
	conn, err := backup.Open()
	must(t, err)
	defer func() { must(t, conn.Close()) }()
	stmt, _, err := conn.Prepare("select group_concat(x, ' ') from t")
	must(t, err)
	defer stmt.Release()
	_, err = stmt.Step()
	must(t, err)
	return stmt.ColumnText(0)
}

func refuses(t *testing.T, err error, says string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("got %v, want an error with %q", err, says)
	}
}

// TestUnevenDatabases proves that the databases of a node that has crashed reach one moment with every entry that any of them
// contains, or that the tools refuse them.
func TestUnevenDatabases(t *testing.T) {
	const all, uneven = "default: 10 13 16; a: 8 11 14; b: 9 12 15; ", "at different entries from 7 to 15"
	files := unevenFiles(t)
	t.Run("recovered", func(t *testing.T) {
		dir := crashed(t, files, 1, last)
		c, err := recoverFrom(t, 0, dir)
		if err != nil || c.Applied.Index != durable || c.Newest.Index != newest {
			t.Fatalf("applied %v to %v: %v", c.Applied, c.Newest, err)
		}
		checkRows(t, dir, 1, all)
	})
	t.Run("the log ends before a file", func(t *testing.T) {
		short, enough := crashed(t, files, 1, newest-1), crashed(t, files, 2, newest)
		_, err := recoverFrom(t, 0, short)
		refuses(t, err, uneven)
		_, err = AcceptLoss(short)
		refuses(t, err, uneven)
		empty := crashed(t, t.TempDir(), 3, newest-1)
		_, err = recoverFrom(t, 0, short, empty)
		refuses(t, err, "had entries up to 15")
		if c, err := recoverFrom(t, 0, short, enough); err != nil || c.Node != 2 {
			t.Errorf("node %d is chosen: %v", c.Node, err)
		}
	})
	t.Run("a damaged log", func(t *testing.T) {
		dir := crashed(t, files, 1, last)
		damageEntry(t, dir, 11)
		_, err := recoverFrom(t, 0, dir)
		refuses(t, err, uneven)
		_, err = AcceptLoss(dir)
		refuses(t, err, uneven)

		dir = crashed(t, files, 1, last)
		damageEntry(t, dir, last)
		_, err = AcceptLoss(dir)
		must(t, err)
		checkRows(t, dir, 1, "default: 10 13; a: 8 11 14; b: 9 12 15; ")
	})
	t.Run("skipped", func(t *testing.T) {
		dir, other := crashed(t, t.TempDir(), 1, last), crashed(t, files, 2, newest)
		for _, dirs := range [][]string{{other}, {dir, other}} {
			_, err := recoverFrom(t, 12, dirs...)
			refuses(t, err, other+" has executed entry 12")
		}
		_, err := recoverFrom(t, 11, other)
		must(t, err)
		checkRows(t, other, 2, "default: 10 13; a: 8 14; b: 9 12 15; ")
	})
	for name, harm := range map[string]func(dir string) error{
		"a missing file": func(dir string) error { return os.RemoveAll(named(dir, idA)) },
		"a damaged file": func(dir string) error { return os.Truncate(filepath.Join(named(dir, idA), "1", "main.sqlite"), 8192) },
		"no default": func(dir string) error {
			must(t, os.RemoveAll(filepath.Join(dir, "db", "1")))
			return os.Remove(filepath.Join(dir, "db", "current"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, donor := crashed(t, files, 1, last), crashed(t, files, 2, newest)
			must(t, harm(dir))
			if found, err := InspectDatabases(dir); err != nil || found.Damage == nil {
				t.Errorf("the inspection finds %+v, %v", found, err)
			}
			_, err := os.Stat(named(dir, idB))
			must(t, err)
			if name == "no default" { // for the others see TestDamagedDatabase
				_, err = recoverFrom(t, 0, dir)
				refuses(t, err, "no copy can be recovered from")
			}
			if c, err := recoverFrom(t, 0, dir, donor); err != nil || c.Node != 1 || c.Rows == nil {
				t.Fatalf("node %d with the rows of %v: %v", c.Node, c.Rows, err)
			}
			checkRows(t, dir, 1, all)
		})
	}
}

// TestUnchained proves that a skip changes no commit of another database, which may have been executed with its chain.
func TestUnchained(t *testing.T) {
	data, err := command.Encode(&commandpb.Command{Version: command.Version, Database: uint64(idB),
		Body: &commandpb.Command_Transaction{Transaction: &commandpb.Transaction{Chain: new(uint64(7))}}})
	must(t, err)
	for _, skipped := range []model.DatabaseID{idA, idB} {
		got, err := unchained(raft.Entry{Data: data}, uint64(skipped))
		if must(t, err); bytes.Equal(got, data) != (skipped != idB) {
			t.Errorf("after a skip in database %d, the commit is %x", skipped, got)
		}
	}
}

// TestDamagedDatabase proves that the tools name a damaged database, and that a recovery continues without it or takes it from the
// directory of another node, also if each directory lacks another one.
func TestDamagedDatabase(t *testing.T) {
	files := unevenFiles(t)
	lacking := func(node raft.ID, id model.DatabaseID) string {
		dir := crashed(t, files, node, last)
		must(t, os.Truncate(filepath.Join(named(dir, id), "1", "main.sqlite"), 8192))
		return dir
	}
	one, two := lacking(1, idA), lacking(2, idB)
	found, err := InspectDatabases(one)
	must(t, err)
	if refuses(t, found.Damage, "database a: "); found.Files[1].Err == nil || found.Files[0].Err != nil || found.Files[2].Err != nil {
		t.Errorf("the files are %+v", found.Files)
	}
	c, err := recoverFrom(t, 0, one, two)
	if err != nil || c.Dir != one || c.Donors[idA].Dir != two {
		t.Fatalf("the choice is %s with %v: %v", c.Dir, c.Donors, err)
	}
	checkRows(t, one, 1, "default: 10 13 16; a: 8 11 14; b: 9 12 15; ")
	if c, err := recoverFrom(t, 0, two); err != nil || len(c.Damaged) != 1 || c.Damaged[0].Name != "b" {
		t.Errorf("alone, %+v are damaged: %v", c.Damaged, err)
	}
}
