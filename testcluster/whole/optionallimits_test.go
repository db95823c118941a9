package whole

import (
	"fmt"
	"strings"
	"testing"
)

// An optional limit is shown as it was set, also with the number that bounds ordinary writes while it is off.
func TestOptionalLimitsAreShownAsSet(t *testing.T) {
	t.Parallel()
	Start(t, Options{Nodes: 1}, func(c *Cluster) {
		for _, setting := range []string{
			"sql.max_rows=10000000", "sql.max_rows=off", "sql.max_steps=off", "sql.max_bytes=off",
		} {
			answer, err := c.Node(1).Control("set", setting)
			c.must(err)
			status, err := c.Node(1).Control("status")
			c.must(err)
			want := strings.Replace(setting, "=", " ", 1) + "]"
			if !strings.Contains(fmt.Sprint(answer), want) || !strings.Contains(fmt.Sprint(status), want) {
				c.Errorf("%s answers %v, and the status is %v", setting, answer, status)
			}
		}
	})
}
