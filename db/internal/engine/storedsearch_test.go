package engine

import (
	"errors"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// From execution version 6 on, views and triggers can search. A CHECK never can.
func TestStoredSearch(t *testing.T) {
	t.Parallel()
	for version, searches := range map[uint32]bool{5: false, 6: true} {
		l, e := openAt(t, version)
		l.must(e, `create table note(id); create virtual table words using fts5(id, body);
			insert into note values('a'); insert into words values('a', 'urgent call'), ('b', 'urgent mail');
			create view urgent as select snippet(words, 1, '[', ']', '', 4) || highlight(words, 1, '<', '>')
				from words where words match 'urgent' order by bm25(words);
			create trigger forget after delete on note begin delete from words where words match 'id:' || old.id; end`)
		for statement, works := range map[string]bool{
			"delete from note":                                   searches,
			"create table found as select * from urgent":         searches,
			"create table t(a check(a match 'x'))":               false,
			"alter table note add b check(b is null or bm25(b))": false,
		} {
			l.in(model.DefaultID, statement)
			if err := l.apply(e)[0].Err; (err == nil) != works {
				t.Errorf("version %d: %s: %v", version, statement, err)
			}
		}
		if !searches {
			continue
		}
		earlier := model.Version{Number: 5, Library: sqlite.Newest}
		if err := e.CheckSchema(t.Context(), earlier); !errors.Is(err, ErrIncompatible) {
			t.Errorf("the way back: %v", err)
		}
		if got := rowsOf(t, e, "select * from urgent"); got != "[urgent] mail<urgent> mail" {
			t.Errorf("the view has %s", got)
		}
	}
}
