package store

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func scriptOf(text string) *Script {
	return &Script{Command: &commandpb.Command{Body: &commandpb.Command_Script{
		Script: &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: text}}}}}}
}

func TestSuspectedStatements(t *testing.T) {
	for text, want := range map[string]bool{
		"insert into f(f) values('rebuild')":                         true,
		`select 1; /**/ INSERT INTO main."F"(f) VALUES ("OPTIMIZE")`: true,
		"insert into f(f, rank) select 'merge', 500":                 true,
		"insert into f(f, rank) values('integrity-check', 1)":        true,
		"alter table t add a":                                        true,
		"insert into f(f, rowid, a) values('delete', 1, 'a')":        false,
		"insert into job(name) values('rebuild')":                    false,
		"insert into tag(tag) values(?)":                             false,
	} {
		if got := new(predictor).suspects(1, scriptOf(text), nil); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}

func TestPredictorLearns(t *testing.T) {
	var p predictor
	s, size := scriptOf("delete from t where a = 1"), int64(0)
	s.Scans = true
	expect := func(when string, database model.DatabaseID, want bool) {
		t.Helper()
		if got := p.suspects(database, s, func() int64 { return size }); got != want {
			t.Errorf("%s: got %t", when, got)
		}
	}
	expect("at first", 1, false)
	p.noteHeavy(1, s.Command.GetScript().Statements...)
	expect("after a heavy entry", 1, true)
	expect("in another database", 2, false)
	size = largeDatabase
	expect("a scan in a large database", 2, true)
	p.noteTrial(1, s, true)
	expect("after a light trial", 1, false)
	s.ChangesSchema = true
	expect("a change of a large database's schema", 1, true)
}

func TestMayBufferRows(t *testing.T) {
	for text, want := range map[string]bool{
		"create table u as SELECT * from t order by a": true, "insert into t values('select')": false,
	} {
		if got := mayBufferRows(scriptOf(text)); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}
