package engine_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// printer is a sink that prints rows.
type printer struct{ columns []model.Column }

func (p *printer) Columns(columns []model.Column) error {
	p.columns = columns
	return nil
}

func (p *printer) Row(packed []byte) error {
	rows, err := wire.DecodeRows(packed, len(p.columns), 1)
	if err == nil {
		fmt.Println(rows[0]...)
	}
	return err
}

// entry returns an entry as a leader would add it to the log.
func entry(index raft.Index, sql string) raft.Entry {
	data, err := command.Encode(&commandpb.Command{
		Version: command.Version, Time: 1_700_000_000_000_000_000, Seed: uint64(index),
		Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: sql}}}},
	})
	if err != nil {
		panic(err)
	}
	return raft.Entry{ID: raft.EntryID{Term: 1, Index: index}, Data: data}
}

// Two replicas apply the same log in different batches. On both, the time and the random numbers are those of the
// entries.
func Example() {
	log := []raft.Entry{
		entry(1, "create table t(at default current_timestamp, n default (abs(random() % 1000)))"),
		entry(2, "insert into t default values; insert into t default values"),
		entry(3, "insert into t select * from absent"),
		entry(4, "detach other"),
	}
	for _, size := range []int{1, 4} {
		dir, err := os.MkdirTemp("", "engine")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		e, err := engine.Open(engine.Config{Dir: dir + "/db", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			panic(err)
		}
		for begin := 0; begin < len(log); begin += size {
			results, err := e.Apply(log[begin : begin+size])
			if err != nil {
				panic(err)
			}
			for _, r := range results {
				if result := r.(*model.Result); result.Err != nil && size == 1 {
					fmt.Printf("entry %d: %v\n", result.Index, result.Err)
				}
			}
		}
		if _, err := e.Query(context.Background(), model.SessionValues{}, "select * from t", nil, new(printer)); err != nil {
			panic(err)
		}
		fmt.Printf("%d %x\n", e.Chain().Index, e.Chain().Hash>>48)
		if err := e.Close(); err != nil {
			panic(err)
		}
	}
	// Output:
	// entry 3: no such table: absent (sqlite code 1)
	// entry 4: detach is not supported: no other database can be attached
	// 2023-11-14 22:13:20 506
	// 2023-11-14 22:13:20 390
	// 4 4d8c
	// 2023-11-14 22:13:20 506
	// 2023-11-14 22:13:20 390
	// 4 4d8c
}
