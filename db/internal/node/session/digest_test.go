package session

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/node/store"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// TestDigestSamples compares digests with those of earlier programs. They must never change: a request that is repeated at an
// upgraded leader would be refused as another one.
func TestDigestSamples(t *testing.T) {
	plain := &sqlpb.Statement{Sql: "INSERT INTO t VALUES (1)"}
	named := &sqlpb.Statement{Sql: "INSERT INTO t VALUES (:a, ?)", Args: wire.AppendRow(nil, []any{"Zürich", 0.5}), Names: []string{"a"}}
	values := &sqlpb.SessionValues{ForeignKeys: true, LastInsertRowid: -7, Changes: 2, TotalChanges: 300}
	request := func(x *sqlpb.Execute) uint64 { return (&execution{request: x}).digest() }
	for name, sample := range map[string]struct{ got, want uint64 }{
		"plain":        {request(&sqlpb.Execute{Statements: []*sqlpb.Statement{plain}}), 0x8b60e385079f03f6},
		"attempt":      {request(&sqlpb.Execute{Statements: []*sqlpb.Statement{plain}, Id: 3, Seq: 4, Repeated: true, TimeoutMs: 5}), 0x8b60e385079f03f6},
		"empty values": {request(&sqlpb.Execute{Statements: []*sqlpb.Statement{plain, {}}, SessionValues: &sqlpb.SessionValues{}}), 0x6d5bbe6834770da7},
		"atomic":       {request(&sqlpb.Execute{Statements: []*sqlpb.Statement{plain, named}, Atomic: true, SessionValues: values}), 0xc1d4c8e3a73b33ca},
		"key":          {request(&sqlpb.Execute{Statements: []*sqlpb.Statement{named}, Seq: 1, Key: "k", SessionValues: values}), 0x1a327fb3dce677d2},
		"transaction": {store.Digest(&commandpb.Transaction{Steps: []*commandpb.Step{
			{Kind: &commandpb.Step_Savepoint{Savepoint: "s"}},
			{Kind: &commandpb.Step_Statement{Statement: named}, Time: 1.7e18, Seed: 9, Extended: 2067, RowsAffected: 1, LastInsertId: -7},
		}}), 0xea07d58fee1e40a0},
	} {
		if sample.got != sample.want {
			t.Errorf("the digest of %q is %#x, want %#x", name, sample.got, sample.want)
		}
	}
}
