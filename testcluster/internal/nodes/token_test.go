package nodes_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// joinThrough lets a learner join the cluster through a node with a token.
func (c *cluster) joinThrough(i int, token string) error {
	n := c.AddNode()
	n.Configure(func(config *db.Config) {
		config.Join, config.Token, config.Learner = []string{c.nodes[i].Address()}, token, true
	})
	return n.Open()
}

// refusesToken proves that no node accepts a token, and that the error contains the reason and the remedy.
func (c *cluster) refusesToken(what, token, why string) {
	c.Helper()
	for i := range c.nodes {
		if err := c.joinThrough(i, token); err == nil || !strings.Contains(err.Error(), why+": `rsqld token` prints another") {
			c.Errorf("joining through node %d with %s: got %v, want %q", i+1, what, err, why)
		}
	}
}

// tokens returns the rows of the list of join tokens, and the IDs in them.
func (c *cluster) tokens(i int) (rows, ids []string) {
	c.Helper()
	rows = mustControl(c, c.open(i), "token", "list")
	for _, row := range rows {
		ids = append(ids, strings.Fields(strings.Trim(row, "[]"))[0])
	}
	return rows, ids
}

// Join tokens become invalid on all nodes at the same time: the standing token one day after the third voter joined,
// others when they expire or are revoked. A rotation replaces the standing token. An expired token remains invalid if
// the leader's clock is behind.
func TestTokens(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{Nodes: 1}, func(t *testing.T, c *cluster) {
		for i := range 2 {
			if rows, _ := c.tokens(i); !strings.Contains(rows[0], "24h after voter 3") {
				t.Errorf("with %d nodes the tokens are %v", i+1, rows)
			}
			c.add(false)
		}
		c.Until("the end of the standing token", func() error {
			rows, _ := c.tokens(1)
			fields := strings.Fields(rows[0])
			expires, err := time.Parse(time.RFC3339, fields[4])
			if left := time.Until(expires); err != nil || left < 23*time.Hour || left > 25*time.Hour {
				return fmt.Errorf("the tokens are %v", rows)
			}
			return nil
		})

		standing, err := os.ReadFile(filepath.Join(c.dir(0), "join-token"))
		if err != nil {
			t.Fatal(err)
		}
		admin := c.open(0)
		revoked, expired := only(t, admin, "token"), only(t, admin, "token", "ttl=1ms", "learner")
		rows, ids := c.tokens(0)
		if len(rows) != 3 || !strings.Contains(rows[1], "voter valid") || !strings.HasSuffix(rows[1], "0 of 1 admin]") || !strings.Contains(rows[2], "learner expired") {
			t.Errorf("the tokens are %v", rows)
		}
		for _, token := range []string{revoked, expired} {
			if list := fmt.Sprint(rows); strings.Contains(list, strings.Split(token, "-")[2]) {
				t.Errorf("the list %s contains a secret", list)
			}
		}
		c.does("token", "revoke", ids[1][:8])
		c.refusesToken("a revoked token", revoked, "was revoked or replaced")
		c.refusesToken("an expired token", expired, "has expired")
		c.nodes[c.leader()].machine.SetClock(-2 * time.Hour)
		c.Until("the leader's clock to be behind", func() error {
			if ahead := c.nodes[c.leader()].Status().ClockAhead; ahead > -time.Hour {
				return fmt.Errorf("its difference is %v", ahead)
			}
			return nil
		})
		c.refusesToken("an expired token, while the leader's clock is behind,", expired, "has expired")

		rotated := only(t, admin, "token", "rotate")
		c.refusesToken("the old standing token", string(standing), "was revoked or replaced")
		if c.nodes[0].JoinToken() != "" {
			t.Error("JoinToken returns a file with an invalid token")
		}
		for i := range 2 {
			if err := c.joinThrough(i, rotated); err != nil {
				t.Errorf("use %d of the new standing token: %v", i+1, err)
			}
		}
		c.refuses("no join token", "token", "revoke", "00000000")
		c.refuses("the arguments of token are list, revoke ID, or the options", "token", "lerner")
	})
}
