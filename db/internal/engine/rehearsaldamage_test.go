package engine

import (
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/rehearsal"
)

// A wrong index, which all nodes may have, is damage only on the leader. A bad page is damage on any node.
func TestDamageInRehearsal(t *testing.T) {
	for _, test := range []struct{ isFollower, hasBadPage, isDamage bool }{
		{isDamage: true}, {isFollower: true}, {isFollower: true, hasBadPage: true, isDamage: true},
	} {
		e, l := openWithTable(t, nil)
		// A dump may have such an index.
		l.must(e, `pragma foreign_keys=off; create table j(id integer primary key, a); create index i on j(a) where length(json_array(a)) > 5;
			insert into j values(1, json('[1]'))`)
		if test.hasBadPage {
			noError(t, e.Close())
			corrupt(t, e, "j")
			e = openEngine(t, Config{Dir: e.config.Dir})
		}
		l.rehearseOn(e)
		c, err := command.Decode(l.statement("delete from j where id = 1").Data)
		noError(t, err)
		r, err := e.Rehearsals().Start(c, rehearsal.Options{IsFollower: test.isFollower})
		noError(t, err)
		if err := r.Outcome().Err; !model.Damaged(err) || (e.Damage() != nil) != test.isDamage {
			t.Errorf("%+v: the rehearsal ends with %v, and the damage is %v", test, err, e.Damage())
		}
	}
}
