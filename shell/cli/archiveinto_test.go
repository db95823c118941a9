package cli

import (
	"context"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// lossyCluster reports an unknown outcome for each restore. If takesEffect is set, it executes the restore first.
type lossyCluster struct {
	cluster
	takesEffect bool
}

func (c lossyCluster) Open(ctx context.Context, database string) (repl.Client, error) {
	session, err := c.cluster.Open(ctx, database)
	return lossySession{session, c.takesEffect}, err
}

type lossySession struct {
	repl.Client
	takesEffect bool
}

func (s lossySession) Control(ctx context.Context, verb string, args ...string) (repl.Results, error) {
	if verb != "restore" {
		return s.Client.Control(ctx, verb, args...)
	}
	if s.takesEffect {
		if err := repl.Control(ctx, s.Client, verb, args, func([]any) {}); err != nil {
			return nil, err
		}
	}
	return nil, &driver.Error{Class: driver.ClassOutcomeUnknown, Message: "the answer was lost", Offset: -1}
}

// A database that was restored may be in use when the command learns of its failure.
func TestFailedIntoDropsOnlyEmptyDatabase(t *testing.T) {
	store := archiveOf(t, `sql -c "create table t as select 'archived'"`, "archive snapshot")
	o := newOperator(t, 0)
	for name, says := range map[string]string{"empty": "was dropped again", "filled": "remains (it has tables"} {
		w := o.command("archive restore " + store + " --into " + name)
		w.connect = func(t target) (cluster, error) {
			c, err := connect(t)
			return lossyCluster{c, name == "filled"}, err
		}
		if told := w.output(t, 1); !strings.Contains(told, says) {
			t.Errorf("the restore into %s says %s", name, told)
		}
	}
	if got := o.listed("database list", 0); got != "default filled " {
		t.Errorf("the databases are %s", got)
	}
	if rows, _ := o.must(`sql --database filled -c "select * from t"`); !strings.Contains(rows, "archived") {
		t.Errorf("the rows are %s", rows)
	}
}
