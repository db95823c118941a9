package migrate

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const loaded = "SELECT * FROM load"

// The result is that of the old program, wherever the database is in the log.
func TestSingleNode(t *testing.T) {
	for _, database := range []string{"killed", "early", "missing"} {
		t.Run(database, func(t *testing.T) {
			dir, want := behind(t)
			switch database {
			case "killed":
				dir = filepath.Join(Unpack(t), "single")
			case "missing":
				check(t, os.RemoveAll(filepath.Join(dir, "db")))
			}
			check(t, start(t, dir))
			SameRows(t, dir, want, loaded)
			converted := Files(t, dir)
			if check(t, start(t, dir)); !maps.Equal(converted, Files(t, dir)) {
				t.Error("the second start has changed the directory")
			}
		})
	}
}

// A copy of the directory after a step is what kill -9 leaves there. Either it has all old files, or the old program refuses it.
// The next start gets all rows.
func TestKillAtEachStep(t *testing.T) {
	dir, want := behind(t)
	old, crashes := Files(t, dir), t.TempDir()
	var steps []string
	reached = func(step string) {
		steps = append(steps, step)
		check(t, os.CopyFS(filepath.Join(crashes, strings.ReplaceAll(step, "/", " ")), os.DirFS(dir)))
	}
	err := start(t, dir)
	reached = func(string) {}
	check(t, err)
	if !slices.Contains(steps, "restore") || steps[len(steps)-1] != "move to node.json" {
		t.Fatalf("the steps are %q", steps)
	}
	for i, step := range steps {
		t.Run(step, func(t *testing.T) {
			crashed := filepath.Join(crashes, strings.ReplaceAll(step, "/", " "))
			_, err := datadir.ReadNode(filepath.Join(crashed, nodeFile))
			if usable := err == nil; usable && i < len(steps)-1 && !maps.Equal(old, Files(t, crashed)) {
				t.Error("the old program would start with changed files")
			}
			check(t, start(t, crashed))
			SameRows(t, crashed, want, loaded)
			if _, err := os.Stat(filepath.Join(crashed, stagingDir)); err == nil {
				t.Error("the staged files remain")
			}
		})
	}
}

func TestMemberIsRefused(t *testing.T) {
	stores := Unpack(t)
	for _, node := range []string{"n1", "n2"} {
		refused(t, filepath.Join(stores, node), "rsqld migrate --data")
	}
}

func TestUnknownFormatIsRefused(t *testing.T) {
	for format, says := range map[string]string{"7": "`rsqld backup` with the version that wrote it", "12": "start a newer rsqld"} {
		dir, _ := behind(t)
		conn, err := sqlite.Open(databaseFile(filepath.Join(dir, "db"), "1"), sqlite.Options{})
		check(t, err)
		check(t, errors.Join(conn.Exec("DROP TABLE _rsqld_meta; CREATE TABLE _rsqld_meta AS SELECT "+format+" AS format"), conn.Close()))
		refused(t, dir, says)
	}
}

func TestRestoreNeedsItsFile(t *testing.T) {
	dir, _ := behind(t)
	files, err := filepath.Glob(filepath.Join(dir, "restore", "*.sqlite"))
	check(t, err)
	check(t, os.Truncate(files[0], 4096))
	refused(t, dir, "it is damaged")
	check(t, os.Remove(files[0]))
	refused(t, dir, files[0])
}

// appendCommand appends the command that choose returns for the entries of a log.
func appendCommand(t *testing.T, dir string, choose func([]raft.Entry) []byte) {
	owner, err := wal.Inspect(wal.OS(), filepath.Join(dir, "wal"))
	check(t, err)
	log, found, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "wal"), Cluster: owner.Cluster, Node: owner.Node})
	check(t, err)
	last := found.Log.Last
	entries, err := log.Entries(1, last.Index, readBytes)
	check(t, err)
	entry := raft.Entry{ID: raft.EntryID{Term: last.Term, Index: last.Index + 1}, Kind: raft.EntryCommand, Data: choose(entries)}
	check(t, errors.Join(log.Append(&raft.Write{Seq: 1, HardState: found.HardState, Entries: []raft.Entry{entry}}), log.Close()))
}

// The database knows the session of a write that it has applied, so a repetition in the log has no effect.
func TestRepetitionOfAnAppliedWrite(t *testing.T) {
	stores := Unpack(t)
	dir := filepath.Join(stores, "single")
	appendCommand(t, dir, func(entries []raft.Entry) []byte {
		return entries[slices.IndexFunc(entries, func(e raft.Entry) bool { return strings.Contains(string(e.Data), "DELETE FROM vals") })].Data
	})
	check(t, start(t, dir))
	SameRows(t, dir, filepath.Join(stores, "single.sqlite"))
}

// An entry whose result in the first release is not known stops the migration.
func TestUncertainEntry(t *testing.T) {
	encode := func(c *commandpb.Command) []byte {
		c.Version = 1
		data, err := proto.Marshal(c)
		check(t, err)
		return data
	}
	script := func(sql string) []byte {
		return encode(&commandpb.Command{Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}}}})
	}
	step := &commandpb.Step{Kind: &commandpb.Step_Statement{Statement: &sqlpb.Statement{Sql: "DELETE FROM raw WHERE v = 0"}}, RowsAffected: 2}
	for says, data := range map[string][]byte{
		"cannot parse":            {0xff},
		"not a command of":        encode(&commandpb.Command{Body: &commandpb.Command_SetTime{SetTime: &commandpb.SetTime{}}}),
		"the client has received": encode(&commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: &commandpb.Transaction{Steps: []*commandpb.Step{step}}}}),
		"limit of json_patch()":   script(`INSERT INTO raw SELECT json_patch(o, o) FROM (SELECT json_object('a', printf('%.11000c', ':')) AS o)`),
		"snippet()":               script("INSERT INTO repeated SELECT snippet(texts, 0, '', '', '', 1) FROM texts('dice')"),
	} {
		dir := filepath.Join(Unpack(t), "single")
		appendCommand(t, dir, func([]raft.Entry) []byte { return data })
		refused(t, dir, says)
	}
}

// Damage to the log does no harm if the database has the damaged entries.
func TestDamagedLog(t *testing.T) {
	damage := func(dir string, text string) {
		segments, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
		check(t, err)
		content, err := os.ReadFile(segments[0])
		check(t, err)
		content[strings.Index(string(content), text)]++
		check(t, os.WriteFile(segments[0], content, 0o600))
	}
	dir, want := behind(t)
	damage(dir, "CREATE TABLE vals")
	check(t, start(t, dir))
	SameRows(t, dir, want, loaded)

	dir, _ = behind(t)
	damage(dir, "replaced by the restore")
	refused(t, dir, "its log lacks entries")
}

// No data makes decode panic, and each statement of a decoded command has a list of arguments.
func FuzzDecode(f *testing.F) {
	f.Add([]byte("\x08\x01\x52\x0e\x0a\x0c\x0a\x01?\x12\x07\x0a\x01n\x12\x02\x08\x03"))
	f.Add([]byte("\x08\x01\x92\x01\x05\x0a\x03\x12\x01s"))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := decode(data)
		if err != nil {
			return
		}
		if script := c.GetScript(); script != nil && len(c.arguments) != len(script.Statements) {
			t.Errorf("%d lists of arguments for %d statements", len(c.arguments), len(script.Statements))
		}
	})
}
