package rowlock

import (
	"testing"

	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

func labelWith(text string, args ...any) label {
	for i, arg := range args {
		if n, is := arg.(int); is {
			args[i] = int64(n)
		}
	}
	return labelOf(&sqlpb.Statement{Sql: text, Args: wire.AppendRow(nil, args)})
}

func TestLabelsNameRows(t *testing.T) {
	groups := [][]label{
		{
			labelWith("select n from pot where id = 7"),
			labelWith("SELECT *, 3 FROM `Pot` WHERE `Pot`.`id` = ? AND gone IS NULL ORDER BY id LIMIT ?", 7, 1),
			labelWith("update pot set n = $1 + $1 where id in ($2) returning n + 1", 5, 7),
			labelWith("delete from pot where id = ?2 returning ?1", 5, 7),
			labelWith("select n from `main`.`pot` where `main`.`pot`.`id` = 7"),
			labelWith("update or ignore main.pot set n = 1 where id = 7"),
			labelWith("with x as (select n from pan) delete from [pot] where id = 7"),
			labelWith("select ?1; select n from pot where id = ?1", 5, 7),
			labelOf(&sqlpb.Statement{
				Sql: "select ? from pot where id = :id", Names: []string{"id"},
				Args: wire.AppendRow(nil, []any{int64(7), int64(5)}),
			}),
		},
		{labelWith("select n from pot where id = 8")},
		{labelWith("select n from pan where id = 7"), labelWith("select n from main.pan where id = 7")},
		{
			labelWith("insert into pan values(1)"), labelWith("insert into main . /* pot */ [Pan] values(1)"),
			labelWith("with x as (select n from pot) insert into pan select * from x"),
		},
		{labelWith("select n from pot where n = 7")},
		{labelWith("select n from pot where a = '''' and b = 1"), labelWith("delete from pot where b=1 and a=?", "'")},
		{labelWith("insert or ignore into pot values(1)"), labelWith("replace into pot select 2 where 3")},
		{labelWith("select n from pot where id in (?0, ?99999999999999999999, ?, :a) and '")},
	}
	seen := make(map[uint64]bool)
	for i, group := range groups {
		for j, l := range group {
			if l.Rows != group[0].Rows || seen[l.Rows] {
				t.Errorf("statement %d of group %d has other rows", j, i)
			}
		}
		seen[group[0].Rows] = true
	}
	if text := groups[0][0].Text; text != groups[1][0].Text || text == groups[0][1].Text {
		t.Error("texts must be equal if only their values differ")
	}
}
