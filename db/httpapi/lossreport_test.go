package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// requestKinds contains each kind of request that has a statement. A function returns the code of the error.
var requestKinds = map[string]clientForm{
	"execute": func(c *libsqlClient, sql string) string {
		return c.pipeline(fmt.Sprintf(`{"type":"execute","stmt":{"sql":%q}}`, sql))
	},
	"batch": func(c *libsqlClient, sql string) string {
		return c.pipeline(`{"type":"batch","batch":{"steps":[` + stepOf(sql) + `]}}`)
	},
	"sequence": func(c *libsqlClient, sql string) string {
		return c.pipeline(fmt.Sprintf(`{"type":"sequence","sql":%q}`, sql))
	},
	"describe": func(c *libsqlClient, sql string) string {
		return c.pipeline(fmt.Sprintf(`{"type":"describe","sql":%q}`, sql))
	},
	"cursor": func(c *libsqlClient, sql string) string {
		_, code := c.cursor(stepOf(sql))
		return code
	},
}

// losses contains the ways in which the cluster ends a transaction while its stream remains.
var losses = map[string]func(c *whole.Cluster, other *application){
	"idle": func(_ *whole.Cluster, other *application) {
		other.must("begin immediate", "rollback")
	},
	"failover": func(c *whole.Cluster, _ *application) {
		c.Network.Cut(whole.Apart(c.Leader().Number()), 0)
		time.Sleep(4 * time.Second)
		c.Network.Heal()
		time.Sleep(time.Second)
	},
}

func followerAPI(c *whole.Cluster) *httpapi.API { return nodeAPI(c, c.Follower()) }

// TestSequencesAfterLoss sends each kind of request twice in a lost transaction, as a program does that skips failed
// rows. Either each error has a retryable code and COMMIT stores nothing, or the proxy replays the transaction.
func TestSequencesAfterLoss(t *testing.T) {
	for place, open := range map[string]func(*whole.Cluster) *httpapi.API{
		"leader": leaderAPI, "follower": followerAPI, "proxy": simulatedProxy,
	} {
		for loss, lose := range losses {
			for kind, send := range requestKinds {
				t.Run(place+"/"+loss+"/"+kind, func(t *testing.T) {
					whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
						a := &application{t: c.T, api: open(c), token: addUser(c, "shop")}
						a.must("create table t(a)", "begin", "insert into t values(1)")
						lose(c, a.another())
						isRepeated := place == "proxy" && loss == "failover"
						check := func(what, code string) {
							if (isRepeated && code != "") || (!isRepeated && !isRetryable(code)) {
								c.Errorf("%s has the code %q", what, code)
							}
						}
						for _, sql := range []string{"update t set a = 1", "select a from t"} {
							check(sql, send(&libsqlClient{application: a}, sql))
						}
						check("commit", a.try("commit"))
						if isRepeated {
							expectStored(c, 1)
						} else {
							expectStored(c)
						}
					})
				})
			}
		}
	}
}
