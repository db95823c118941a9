package cli

import (
	"errors"
	"fmt"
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
	old.must("user add tenant --role read --database default")
	whole := "restore --all --yes --keep-tokens " + savedFrom(old)
	for _, test := range [][2]string{{"off", whole}, {"2h", whole}, {"2h", whole + " --match default"}} {
		first, restore := "set changes.keep="+test[0], test[1]
		restored := newOperator(t, 0)
		restored.must(first)
		restored.must("user add operator --role admin")
		if test[0] != "off" {
			restored.fails(restore, 1, "`rsqld set changes.keep=off`")
			restored.must("set changes.keep=off")
		}
		for range 2 {
			_, said := restored.must(restore)
			mustContain(t, said, "`rsqld set changes.keep=1h`")
		}
		restored.must(writes)
		if err := restored.resume(position); !errors.Is(err, driver.ErrGone) {
			t.Errorf("after %s, the consumer continues with %v", first, err)
		}

		// Later restores do not stop the consumers that the cluster has got since.
		restored.must("set changes.keep=3h")
		_, said := restored.must(restore)
		mustContain(t, said, "the change feed stays on")
		status, _ := restored.must("sql -c .status")
		mustContain(t, status, "changes.keep|3h")
	}

	old.must("set changes.keep=off")
	old.must(whole)
	status, _ := old.must("sql -c .status")
	mustContain(t, status, "changes.keep|1h")
}

// The restore of a tenant leaves the unread changes of the others, whether it is refused or not.
func TestRestoreKeepsRunningFeed(t *testing.T) {
	old, running := newOperator(t, 0), newOperator(t, 0)
	old.must("set changes.keep=1h")
	old.withDatabases("ann", "tokenless")
	old.must("user add ann --database ann")
	restore := "restore --all --yes " + savedFrom(old)
	running.must("set changes.keep=2h")
	running.withDatabases("default")
	dump, _ := running.must("dump --database default")
	var position uint64
	if _, err := fmt.Sscanf(dump[strings.Index(dump, "index"):], "index %d", &position); err != nil {
		t.Fatal(err)
	}
	running.must(`sql -c "insert into t values('unread')"`)

	for _, flags := range []string{" --keep-tokens", " --keep-tokens --match ann"} {
		running.fails(restore+flags, 1, "omit --keep-tokens")
	}
	if names := running.listed("database list", 0); names != "default " {
		t.Errorf("after the refusals, the databases are %s", names)
	}
	running.must(restore + " --match ann")
	running.must(restore + " --match tokenless --keep-tokens")
	if err := running.resume(position + 1); err != nil {
		t.Errorf("the consumer of another database gets %v", err)
	}
}
