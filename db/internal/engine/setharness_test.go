package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/snapshot"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// openSet opens a Set that the test closes at its end.
func openSet(t testing.TB, config Config) *Set {
	t.Helper()
	if config.Dir == "" {
		config.Dir = filepath.Join(t.TempDir(), "db")
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	s, err := OpenSet(config)
	noError(t, err)
	t.Cleanup(func() { noError(t, s.Close()) })
	return s
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create adds the creation of a database.
func (l *log) create(name string) model.DatabaseID {
	return model.DatabaseID(l.command(&commandpb.Command{Body: &commandpb.Command_CreateDatabase{CreateDatabase: &commandpb.CreateDatabase{Name: name}}}).ID.Index)
}

func (l *log) dropDatabase(id model.DatabaseID) {
	l.command(&commandpb.Command{Body: &commandpb.Command_DropDatabase{DropDatabase: &commandpb.DropDatabase{Id: uint64(id)}}})
}

func (l *log) changeSetting(name, value string) {
	l.command(&commandpb.Command{Body: &commandpb.Command_ChangeSettings{ChangeSettings: &commandpb.ChangeSettings{Settings: map[string]string{name: value}}}})
}

func scriptIn(id model.DatabaseID, text string) *commandpb.Command {
	return &commandpb.Command{Database: uint64(id), Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: text}}}}}
}

// in adds a script for a database.
func (l *log) in(id model.DatabaseID, text string) raft.Entry { return l.command(scriptIn(id, text)) }

// applyTo applies the entries that s lacks up to an index, and returns their results.
func (l *log) applyTo(s *Set, last raft.Index) (results []*model.Result) {
	l.t.Helper()
	for s.Applied() < last {
		some, err := s.Apply(l.entries[s.Applied():last])
		noError(l.t, err)
		for _, r := range some {
			result, _ := r.(*model.Result)
			results = append(results, result)
		}
	}
	return results
}

// applySet applies the entries that s lacks, and returns the result of the last one.
func (l *log) applySet(s *Set) *model.Result {
	l.t.Helper()
	results := l.applyTo(s, l.next()-1)
	return results[len(results)-1]
}

// mustSet is applySet for entries that all succeed.
func (l *log) mustSet(s *Set) {
	l.t.Helper()
	for _, r := range l.applyTo(s, l.next()-1) {
		if r != nil && r.Err != nil {
			l.t.Fatalf("entry %d: %v", r.Index, r.Err)
		}
	}
}

// verifySet adds a verification and returns its id.
func (l *log) verifySet() (id [8]byte) {
	copy(id[:], fmt.Sprint(l.next()))
	l.command(&commandpb.Command{Body: &commandpb.Command_Verify{Verify: &commandpb.Verify{Id: id[:]}}})
	return id
}

func hashOfSet(t testing.TB, s *Set, id [8]byte) [32]byte {
	t.Helper()
	v, err := s.Default().Verification(context.Background(), id)
	noError(t, err)
	return v.Hash
}

func engineOf(t testing.TB, s *Set, id model.DatabaseID) *Engine {
	t.Helper()
	e, err := s.Engine(id)
	noError(t, err)
	return e
}

func imageOf(t testing.TB, s *Set) *snapshot.Image {
	t.Helper()
	taken, err := s.Snapshot()
	noError(t, err)
	t.Cleanup(func() { noError(t, taken.Close()) })
	return taken.(*snapshot.Image)
}

// wantIs fails unless err matches a sentinel.
func wantIs(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func partIn(id model.DatabaseID, file []byte, from, to int) *commandpb.Command {
	sum := sha256.Sum256(file)
	return &commandpb.Command{Database: uint64(id), Body: &commandpb.Command_UploadPart{UploadPart: &commandpb.UploadPart{
		Sha256: sum[:], Size: uint64(len(file)), Offset: uint64(from), Content: file[from:to]}}}
}

func restoreIn(id model.DatabaseID, first raft.Index) *commandpb.Command {
	return &commandpb.Command{Database: uint64(id), Body: &commandpb.Command_Restore{Restore: &commandpb.Restore{First: uint64(first)}}}
}
