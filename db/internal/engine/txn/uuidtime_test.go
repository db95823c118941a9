package txn_test

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// Each entry of a ledger builds on the newest one, so the last balance is the sum in any serial order.
func TestLedgerWithUUIDs(t *testing.T) {
	const add = "insert into ledger(n) select n + 1 from ledger order by id desc limit 1"
	d := open(t, model.NewestVersion)
	d.script("create table ledger(id primary key default (uuid7()), n) without rowid; insert into ledger values('', 0)")
	x := d.begin(true, model.SessionValues{})
	for i := range int64(8) {
		d.check(d.runAll(x, add))
		other := &commandpb.Script{Statements: []*sqlpb.Statement{{Sql: add}}}
		d.apply(&commandpb.Command{Time: (i + 1) * int64(time.Second), Body: &commandpb.Command_Script{Script: other}})
	}
	d.apply(d.finish(x, model.SessionValues{}))
	d.expect(d.begin(false, model.SessionValues{}), 0, "select n from ledger order by id desc limit 1", 16)
}
