package whole

import (
	"slices"

	"github.com/rsqld/rsqld/testcluster/internal/history"
)

const (
	// milliseconds is the current time in SQL.
	milliseconds = "cast(round(unixepoch('subsec') * 1000) as integer)"
	// timeSchema creates a view of the time, and the triggers that store the time of each append to a text. A row of a list has
	// its time as a default.
	timeSchema = `create view if not exists now as select ` + milliseconds + ` as at;
		create table if not exists stamp(value integer primary key, at integer not null) without rowid;
		create trigger if not exists text_begun after insert on text begin
			insert into stamp select new.value, at from now;
		end;
		create trigger if not exists text_grown after update on text begin
			insert into stamp values(substr(new.value, length(old.value) + 2), ` + milliseconds + `);
		end`
	// storedTimes lists the values of all lists, each with the time that its append has stored.
	storedTimes = "select value, at from element union all select value, at from stamp"
)

// clockReads contains statements that return the time in milliseconds.
var clockReads = [...]string{
	"select " + milliseconds,
	"select cast(round((julianday('now') - 2440587.5) * 86400000) as integer)",
	"select at from now",
}

// clockRead returns a step that reads the clock.
func (r *request) clockRead() listStep {
	return listStep{Operation: history.Operation{Kind: history.Clock}, sql: clockReads[r.random.IntN(len(clockReads))]}
}

// keepOrderedTimes removes the times of a transaction that has ended, unless the cluster promises their order. It does for one
// that writes and may have committed. It does for any that held the write lock, if the leader and its clock have not changed.
func (r *request) keepOrderedTimes(t *history.Transaction) {
	appends := slices.ContainsFunc(t.Operations, func(o history.Operation) bool { return o.Kind == history.Append })
	if appends && t.Outcome != history.Aborted || r.exclusive && r.oneLeader {
		return
	}
	for i := range t.Operations {
		t.Operations[i].Time = 0
	}
}

// addStoredTimes gives the appends their times from the result of storedTimes. The caller holds l.mu.
func (l *Ledger) addStoredTimes(rows [][]any) {
	times := make(map[int64]int64, len(rows))
	for _, row := range rows {
		times[row[0].(int64)] = row[1].(int64)
	}
	for _, t := range l.transactions {
		for i, o := range t.Operations {
			if o.Kind == history.Append {
				t.Operations[i].Time = times[o.Value]
			}
		}
	}
}
