package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// resume returns the error with which a consumer continues at an index of the feed.
func (o operator) resume(from uint64) error {
	connector := o.cluster.Node(1).Connector()
	for _, err := range connector.Changes(o.Context(), from) {
		return err
	}
	return errors.New("the feed has ended")
}

// A consumer of a lost cluster cannot continue in the new one, whose log has the same indexes again.
func TestRestoreIntoNewClusterHoldsFeed(t *testing.T) {
	const position = 30
	writes := `sql -c "` + strings.Repeat(`insert into t values(1)" -c "`, 2*position) + `select 1"`
	old := newOperator(t, 0)
	old.withDatabases("default")
	old.must("set changes.keep=1h")
	old.must("user add consumer --role read")
	whole := "restore --all --yes --keep-tokens " + savedFrom(old)
	for _, test := range [][2]string{{"off", whole}, {"2h", whole}, {"2h", whole + " --match default"}} {
		first, restore := "set changes.keep="+test[0], test[1]
		restored := newOperator(t, 0)
		restored.must(first)
		restored.must("user add operator --role admin")
		for range 2 {
			_, said := restored.must(restore)
			mustContain(t, said, "`rsqld set changes.keep=1h`")
		}
		restored.must(writes)
		if err := restored.resume(position); !errors.Is(err, driver.ErrGone) {
			t.Errorf("after %s, the consumer continues with %v", first, err)
		}

		// Later restores do not stop the consumers that the cluster has got since.
		restored.must("set changes.keep=1h")
		_, said := restored.must(restore)
		mustContain(t, said, "the change feed stays on")
		status, _ := restored.must("sql -c .status")
		mustContain(t, status, "changes.keep|1h")
	}

	old.must("set changes.keep=off")
	old.must(whole)
	status, _ := old.must("sql -c .status")
	mustContain(t, status, "changes.keep|1h")
}
