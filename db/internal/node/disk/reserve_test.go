package disk

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Only requests that cannot fill the disk use the reserve.
func TestUsesReserve(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, " -- nothing": true, "DELETE FROM t": true, "; drop table t; delete from u where a = 'insert';": true,
		"delete from t; select changes()": true, "pragma incremental_vacuum(5)": true,
		"insert into t values(1)": false, "delete from t; insert into t values(1)": false, "pragma user_version=1": false,
		"with x as (select 1) delete from t": true, "create table t(a)": false, "update t set a = 1": false, "deleted": false,
		"with x as (select 1) insert into t select * from x": false, "pragma defer_foreign_keys=on; delete from t": true,
		"insert into f(f, rowid, a) values('delete', ?, ?)": true, "insert into f(f) values('delete-all')": true,
		"insert into f(f) values('rebuild')": false, "insert into f(a, b) values('delete', 1)": false, "insert into '": false,
	} {
		statement := &sqlpb.Statement{Sql: text}
		script := &commandpb.Command{Body: &commandpb.Command_Script{Script: &commandpb.Script{Statements: []*sqlpb.Statement{
			{Sql: "delete from t"}, statement}}}}
		transaction := &commandpb.Command{Body: &commandpb.Command_Transaction{Transaction: &commandpb.Transaction{Steps: []*commandpb.Step{
			{Kind: &commandpb.Step_Savepoint{Savepoint: "s"}}, {Kind: &commandpb.Step_Statement{Statement: statement}}}}}}
		for _, c := range []*commandpb.Command{script, transaction} {
			if got := UsesReserve(c); got != want {
				t.Errorf("%T with %q: %v", c.Body, text, got)
			}
		}
	}
	if !UsesReserve(&commandpb.Command{Body: &commandpb.Command_ChangeSettings{}}) || UsesReserve(&commandpb.Command{Body: &commandpb.Command_UploadPart{}}) {
		t.Error("settings use the reserve, and a file that is restored does not")
	}
}
