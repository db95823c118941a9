package hrana_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
)

// An idle transaction lasts until a writer waits for it, or for an hour.
func TestPausedTransaction(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		c := &lifelong{t: t, servers: s, node: 1, form: "execute"}
		pause := func(d time.Duration) {
			c.send("begin", "")
			c.send("insert into t values(1)", "")
			time.Sleep(d)
		}
		pause(59 * time.Minute)
		c.send("commit", "")

		pause(time.Minute)
		began := time.Now()
		if s.pipeline(t, 1, executeBody("insert into t values(2)")); time.Since(began) > time.Second {
			t.Errorf("a writer has waited for %v", time.Since(began))
		}
		c.send("commit", "SQLITE_BUSY")
		c.send("select count(*) from t", `"value":"2"`) // Knex sends no ROLLBACK

		pause(61 * time.Minute)
		if n := s.sessions.Load(); n != 0 {
			t.Errorf("%d sessions are in use", n)
		}
		c.send("commit", wasLost)
		s.expectRows(t, 1, 2)
	})
}

// A stream also continues without ROLLBACK if its transaction has yielded to a writer before it was paused.
func TestCommitAfterYielding(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		s.pipeline(t, 1, executeBody("create table t(a)"))
		c := &lifelong{t: t, servers: s, node: 1, form: "execute", token: tokenOf(t, s.pipeline(t, 1, beginBody))}
		s.pipeline(t, 1, executeBody("insert into t values(2)"))
		c.send("commit", "it was idle")
		c.send("insert into t values(3)", "")
		s.expectRows(t, 1, 2)
	})
}

// Abandoned transactions yield to new streams of their user, and displace none of another user.
func TestAbandonedStreams(t *testing.T) {
	withServers(t, 1, func(t *testing.T, s *servers) {
		const begin = `{"requests":[{"type":"sequence","sql":"begin"}]}`
		slow := tokenOf(t, s.pipeline(t, 1, begin, "Authorization", "bob"))
		for range 2 {
			for range hrana.MaxStreams {
				tokenOf(t, s.pipeline(t, 1, begin, "Authorization", "ann"))
			}
			time.Sleep(2 * hrana.DefaultStreamIdle)
			if n := s.sessions.Load(); n != 256 {
				t.Errorf("%d sessions are in use", n)
			}
		}
		s.pipeline(t, 1, continued(slow, "commit"), "Authorization", "bob").
			expect(t, http.StatusOK, `"results":[{"type":"ok"`)
	})
}
