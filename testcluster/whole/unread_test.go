package whole

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// A transaction is idle at whichever frame its client stops reading, also before the error of a later statement. A client in the
// process of the node has room for only a few frames.
func TestUnreadResultsBeforeError(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Configure: keepPower}, func(c *Cluster) {
		holder, writer := c.user(c.Leader(), c.Admin(), "holder", "write"), c.Client()
		for statements := 1; statements <= 12; statements++ {
			c.must(holder.Exec("begin immediate"))
			text := strings.Repeat("delete from t where 0;", statements) + "select nope"
			results, err := holder.conn.Execute(c.Context(), driver.Request{SQL: text})
			c.must(err)
			if err := writer.Do(Single, 6*time.Second); err != nil {
				c.Errorf("behind %d unread results: %v", statements, err)
			}
			if _, err := collect(results, nil); !errors.As(err, new(*driver.Error)) {
				c.Errorf("the request of %d statements ends with %v", statements, err)
			}
			c.must(holder.Exec("rollback"))
		}
	})
}
