package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// A script has the same numbers in a trial and as an entry. Its key selects the generator in each version.
func TestRandomOfScripts(t *testing.T) {
	t.Parallel()
	const splitmix64OfZero = 0xe220a8397b1dcdaf
	chacha8 := func(seed [32]byte) uint64 { return rand.NewChaCha8(seed).Uint64() }
	for _, test := range []struct {
		version         uint32
		low, high, seed uint64
		want            uint64
	}{
		{4, 0, 0, 0, splitmix64OfZero},
		{5, 2, 3, 4, chacha8([32]byte{0: 2, 8: 3, 16: 4})},
		{4, 2, 3, 4, chacha8([32]byte{0: 2, 8: 3, 16: 4})},
		{5, 0, 0, 0, splitmix64OfZero},
	} {
		l, e := openAt(t, test.version)
		l.must(e, fmt.Sprintf("create table t(a default (random()) check (a = %d))", int64(test.want)))
		c := &commandpb.Command{Version: 4, Seed: test.seed, Body: &commandpb.Command_Script{Script: &commandpb.Script{
			Statements: []*sqlpb.Statement{{Sql: "insert into t default values"}}, KeyLow: test.low, KeyHigh: test.high,
		}}}
		tried, err := e.Try(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		data, err := command.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		l.add(raft.EntryCommand, data)
		if r := l.apply(e)[0]; r.Err != nil || tried.Result.Err != nil {
			t.Errorf("%+v: the entry: %v; the trial: %v", test, r.Err, tried.Result.Err)
		}
	}
}
