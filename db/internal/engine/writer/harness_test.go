package writer

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// fixture is the writer of a new cluster. An entry without a result fails the test.
type fixture struct {
	*Writer
	t    *testing.T
	path string
	// version is the execution version.
	version uint32
	// doubts counts the doubtful errors that have become results.
	doubts int
}

// forVersions runs a test with a fixture for each execution version from first on.
func forVersions(t *testing.T, first uint32, test func(t *testing.T, f *fixture)) {
	forVersionsUpTo(t, first, model.NewestVersion, test)
}

// lastGuessing is the last execution version that guesses whether a DROP TABLE belongs to a rebuild.
const lastGuessing = uint32(model.PlainDrops) - 1

func forVersionsUpTo(t *testing.T, first, last uint32, test func(t *testing.T, f *fixture)) {
	for version := first; version <= last; version++ {
		t.Run(fmt.Sprint("version", version), func(t *testing.T) { test(t, newFixture(t, version)) })
	}
}

func newFixture(t *testing.T, version uint32) *fixture {
	f := &fixture{t: t, path: filepath.Join(t.TempDir(), "main.sqlite"), version: version}
	f.open(true)
	t.Cleanup(func() { f.check(f.Close()) })
	f.check(f.apply(&commandpb.Command{Body: &commandpb.Command_Bootstrap{Bootstrap: &commandpb.Bootstrap{
		Cluster:   []byte("0123456789abcdef"),
		Member:    &commandpb.Member{Id: 1, Name: "n1", Address: "127.0.0.1:4001", PublicKey: []byte("key")},
		Token:     &commandpb.MintToken{Id: []byte("standing"), Key: make([]byte, 32), Standing: true},
		Authority: &commandpb.Authority{Number: 1, Certificate: []byte("authority")},
		Execution: &sqlpb.Execution{Version: version},
	}}}).Err)
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func optionsOf(version uint32, clock *sqlite.Clock) sqlite.Options {
	return model.Options(model.Version{Number: version, Library: sqlite.Newest}, sqlite.WriterOptions(clock))
}

func (f *fixture) open(isNew bool) {
	f.t.Helper()
	options := optionsOf(f.version, sqlite.NewClock())
	options.Create = isNew
	w, err := Open(f.path, options, Config{
		Clock:        options.Clock,
		Inherit:      func(s *system.State) { s.Inherit(s, model.DefaultID) },
		ResolveDoubt: func(*model.Result) error { f.doubts++; return nil },
	})
	f.check(err)
	f.Writer = w
}

// restart opens the writer again, after plain SQLite has executed sql on the file.
func (f *fixture) restart(sql string) {
	f.t.Helper()
	f.check(f.Close())
	conn, err := sqlite.Open(f.path, sqlite.Options{})
	f.check(err)
	f.check(errors.Join(conn.Exec(sql), conn.Close()))
	f.open(false)
}

// applyEntry applies an entry as a batch.
func (f *fixture) applyEntry(entry model.Entry) raft.Result {
	f.t.Helper()
	entry.ID = raft.EntryID{Term: 1, Index: f.State.Base.Applied.Index + 1}
	b, err := f.ApplyBatch([]model.Entry{entry}, func() bool { return false })
	f.check(err)
	f.check(f.Settle())
	return b.Results[0]
}

func (f *fixture) apply(c *commandpb.Command) *model.Result {
	f.t.Helper()
	return f.applyEntry(model.Entry{Kind: raft.EntryCommand, Command: c}).(*model.Result)
}

// request returns a script with a large budget as the first write of a new session.
func (f *fixture) request(texts ...string) *commandpb.Command {
	s := new(commandpb.Script)
	for _, text := range texts {
		s.Statements = append(s.Statements, &sqlpb.Statement{Sql: text})
	}
	return &commandpb.Command{
		Session: fmt.Appendf([]byte{0x80}, "%15d", f.State.Base.Applied.Index), Seq: 1, Digest: 1,
		Budget: &commandpb.Budget{Steps: 1 << 40, Rows: 1 << 40, Bytes: 1 << 40},
		Body:   &commandpb.Command_Script{Script: s},
	}
}

// must applies a script that succeeds.
func (f *fixture) must(texts ...string) *model.Result {
	f.t.Helper()
	r := f.apply(f.request(texts...))
	f.check(r.Err)
	return r
}

// set changes a setting of the cluster.
func (f *fixture) set(name string, value any) error {
	f.t.Helper()
	change := &commandpb.ChangeSettings{Settings: map[string]string{name: fmt.Sprint(value)}}
	return f.apply(&commandpb.Command{Body: &commandpb.Command_ChangeSettings{ChangeSettings: change}}).Err
}

// expect checks the number that an internal query returns.
func (f *fixture) expect(query string, want int64) {
	f.t.Helper()
	if got, err := model.QueryInt(f.Conn, query); got != want || err != nil {
		f.t.Errorf("%s returns %d (%v), want %d", query, got, err, want)
	}
}
