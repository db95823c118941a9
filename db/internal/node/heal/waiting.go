package heal

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/survey"
)

// Warnings describes the databases that wait at an entry.
func (j *Judge) Warnings() (found []control.Warning) {
	for _, doubt := range j.Databases.Doubts() {
		found = append(found, j.describe(doubt))
	}
	return found
}

// describe says why a database waits, and what an operator can do.
func (j *Judge) describe(doubt *engine.DoubtError) control.Warning {
	name := j.Databases.Default().State().Databases().ByID[doubt.Case.Database].Name
	w := control.Warning{
		Check: string(survey.FailingEntry),
		Text:  fmt.Sprintf("the database %q waits at entry %d, which fails with %.300q", name, doubt.Index, doubt.Err),
	}
	var silent []string
	in := j.inquiryOf(doubt.Case)
	for _, id := range in.silent {
		member, _ := j.Cluster.Member(id)
		silent = append(silent, cmp.Or(member.Name, fmt.Sprint(id)))
	}
	giveUp, replace := "`rsqld remove` it", "drop the database and restore its backup"
	if doubt.Case.Database == model.DefaultID || j.Replica.ApplyErr() != nil { // no such command would be applied
		giveUp, replace = "stop the nodes and run `rsqld recover`", "restore a backup in a new cluster"
	}
	switch {
	case silent != nil:
		w.Remedy = fmt.Sprintf("start or repair %s, which may have executed and acknowledged this write; "+
			"if such a node is lost, %s, and the write fails", strings.Join(silent, " and "), giveUp)
	case in.executor != 0 || doubt.Case.CanFail():
		w.Remedy = "wait: the leader lets the write fail, or this node copies the database of one that has executed it"
	default:
		w.Remedy = "report this fault, and restart the nodes with a release that can execute the entry; or " + replace
	}
	return w
}
