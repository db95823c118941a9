package admin

import (
	"context"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/cluster"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/node/session"
	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// answer contains the rows of one member, or why it has sent none.
type answer[T any] struct {
	cluster.Member
	rows   []T
	failed *fault.Error
}

// askAll collects rows from this node and, in parallel, from all peers that answer in time.
func askAll[T any](
	ctx context.Context, ad *Admin, local func() []T, peer func(context.Context, raft.ID) ([]T, *fault.Error),
) []answer[T] {
	ctx, cancel := context.WithTimeout(ctx, ad.cluster.AnswerTimeout(activityTimeout))
	defer cancel()
	return task.InParallel(ad.cluster.Members(), func(m cluster.Member) answer[T] {
		if m.ID == ad.self.Node {
			return answer[T]{Member: m, rows: local()}
		}
		list, failed := peer(ctx, m.ID)
		return answer[T]{m, list, failed}
	})
}

// activityTimeout is longer than cluster.QueryTimeout, because operators ask for the activity when nodes are busy.
const activityTimeout = time.Second

// absence returns the text that stands in a list for the rows of a member that has failed.
func (a answer[T]) absence() string {
	if isEarlier(a.failed) {
		return a.Name + " did not answer: its release is too old"
	}
	return a.Name + " did not answer"
}

// isEarlier reports whether a peer has refused a verb as an earlier release does.
func isEarlier(failed *fault.Error) bool {
	return failed != nil && failed.Class == sqlpb.Class_CLASS_PROTOCOL
}

// earlierArgs returns the arguments with which sessions_here and top_here add the column database. The first releases
// refuse the argument and the column. They are members only while there is no named database.
func (ad *Admin) earlierArgs(selected string) []string {
	if len(ad.databases.Databases()) > 1 {
		return []string{selected}
	}
	return nil
}

// forEarlier returns the answer to one of these verbs, without the columns that were added later.
func forEarlier(t *session.Table, args []string) *session.Table {
	count := slices.Index(t.Columns, "database") + len(args)
	t.Columns = t.Columns[:count]
	for i, row := range t.Rows {
		t.Rows[i] = row[:count]
	}
	return t
}
