package httpapi_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/db/internal/zone"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// These tests change the time zone of the process, so they must not run in parallel with others.

var tokyo = time.FixedZone("Tokyo", 9*60*60)

const (
	zoneSchema = `create table stamped(a, at default (datetime('now', 'localtime')));
		create view shown as select datetime(0, 'unixepoch', 'localtime');
		create table watched(a);
		create trigger r after insert on watched begin select time(new.a, 'utc'); end`
	stamp       = "insert into stamped(a) values (1)"
	noLocalTime = "local time unavailable"
)

// localTimeUses convert local time through a statement's own text, a view, a default and a trigger.
var localTimeUses = []string{
	"select datetime(0, 'unixepoch', 'localtime')", "select * from shown", stamp, "insert into watched values ('12:00')",
}

// expectZone checks that an answer is the error about local time, or else no error.
func expectZone(t *testing.T, what string, err error, isRefused bool) {
	t.Helper()
	if (err != nil) != isRefused || err != nil && !strings.Contains(err.Error(), noLocalTime) {
		t.Errorf("%s: got the error %v, want one about local time: %t", what, err, isRefused)
	}
}

// moveToTokyo restarts a node in another time zone.
func moveToTokyo(n *whole.Node) {
	n.Stop()
	defer zone.Pretend(tokyo)()
	n.Start()
}

// Only the zones of the program and of its own node count, whichever request is the first of a session.
func TestLocalTimeOfDriver(t *testing.T) {
	defer zone.Pretend(time.UTC)()
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		c.Leader().Exec(zoneSchema)
		abroad := c.Follower()
		moveToTokyo(abroad)
		for _, version := range []string{"newest", "previous"} {
			if version == "previous" {
				if _, err := c.Leader().Control("upgrade", "back"); err != nil {
					c.Fatal(err)
				}
				time.Sleep(time.Second) // the followers apply it
			}
			for range 3 {
				for _, n := range c.Nodes() {
					tryFirstRequests(c, n, version+" version, program in UTC", n == abroad)
					restore := zone.Pretend(tokyo)
					tryFirstRequests(c, n, version+" version, program in Tokyo", true)
					restore()
				}
				if c.Leader() == abroad {
					break
				}
				c.Transfer()
			}
		}
	})
}

// tryFirstRequests converts local time in the first request of new sessions at a node.
func tryFirstRequests(c *whole.Cluster, n *whole.Node, situation string, isRefused bool) {
	for _, keys := range []*bool{nil, new(true), new(false)} {
		client := c.ClientWith(driver.Config{ForeignKeys: keys}, n.Number())
		conn, ctx := client.Conn(), c.Context()
		for _, tx := range []*driver.TxOptions{nil, {}, {Immediate: true}, {Concurrent: true}, {ReadOnly: true}} {
			for _, use := range localTimeUses {
				if tx != nil && tx.ReadOnly && !strings.HasPrefix(use, "select") {
					continue
				}
				err := conn.Reset(ctx)
				if tx != nil && err == nil {
					err = conn.BeginTransaction(ctx, *tx)
				}
				if err != nil {
					c.Fatal(err)
				}
				what := fmt.Sprintf("%s, node %d, transaction %+v: %s", situation, n.Number(), tx, use)
				expectZone(c.T, what, execute(c, conn, use), isRefused)
			}
		}
		if err := conn.Reset(ctx); err != nil {
			c.Fatal(err)
		}
		want := fmt.Sprintf("[[%d]]", map[bool]int{true: 1}[keys == nil || *keys])
		if got, err := client.Query("pragma foreign_keys"); err != nil || fmt.Sprint(got) != want {
			c.Errorf("%s: foreign_keys is %v, want %s: %v", situation, got, want, err)
		}
		expectZone(c.T, situation+", after the pragma", execute(c, conn, "pragma local_time=on; "+stamp), false)
		client.Close()
	}
}

func execute(c *whole.Cluster, conn *driver.Conn, text string) error {
	_, err := conn.ExecContext(c.Context(), text, nil)
	return err
}

// A session keeps its value in the pool and at another node, whether it has begun with it or has set it.
func TestLocalTimeAfterFailover(t *testing.T) {
	defer zone.Pretend(time.UTC)()
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		c.Leader().Exec(zoneSchema)
		defer zone.Pretend(tokyo)()
		pools := make(map[bool]*sql.DB)
		for isRefused, first := range map[bool]string{true: "select 1", false: "pragma local_time=on"} {
			pool := sql.OpenDB(c.Connector(driver.Config{Addresses: []string{c.Leader().Address()}, Token: addUser(c, fmt.Sprint(isRefused))}))
			defer pool.Close()
			_, err := pool.Exec(first)
			expectZone(c.T, first, err, false)
			pools[isRefused] = pool
		}
		lost := c.Leader()
		lost.Kill()
		c.Leader()
		for isRefused, pool := range pools {
			_, err := pool.Exec(stamp)
			expectZone(c.T, "after a failover", err, isRefused)
		}
		lost.Start()
	})
}

// The sessions of both APIs and of an embedding program follow the zone of their node, and those of a proxy also its own.
func TestLocalTimeOfAPIs(t *testing.T) {
	for _, zones := range []struct{ node, proxy *time.Location }{{time.UTC, tokyo}, {tokyo, time.UTC}} {
		t.Run(zones.node.String(), func(t *testing.T) {
			defer zone.Pretend(zones.node)()
			s := serve(t, db.Config{}, httpapi.Options{})
			token := s.control("user", "add", "shop")
			embedded := sql.OpenDB(s.node.Connector())
			defer embedded.Close()
			_, err := embedded.Exec(zoneSchema)
			expectZone(t, "the schema", err, false)
			_, err = embedded.Exec(stamp)
			expectZone(t, "an embedding program", err, zones.node == tokyo)
			try := func(s *service, isRefused bool) {
				for _, use := range localTimeUses { // the second request has a session from the pool
					for path, body := range map[string]string{"/v2/pipeline": pipelineOf("", use), "/db/request": `["` + use + `"]`} {
						_, text := s.send("POST", path, with(token, body))
						if strings.Contains(text, noLocalTime) != isRefused || strings.Contains(text, `"error"`) != isRefused {
							t.Errorf("%s: %s: %s", path, use, text)
						}
					}
				}
				_, text := s.send("POST", "/v2/pipeline", with(token, pipelineOf("", "pragma local_time=on", stamp)))
				if strings.Contains(text, `"error"`) {
					t.Errorf("after the pragma: %s", text)
				}
			}
			try(s, zones.node == tokyo)
			defer zone.Pretend(zones.proxy)()
			try(proxyOf(s, httpapi.ProxyOptions{}), true)
		})
	}
}

// A proxy that answers the first pragma of a session without a node gives it the same local time as a node would.
func TestLocalTimeAfterOutage(t *testing.T) {
	defer zone.Pretend(tokyo)()
	withProxy(t, func(c *whole.Cluster, a *application) {
		c.Leader().Exec(zoneSchema)
		for _, n := range c.Nodes() {
			n.Kill()
		}
		time.Sleep(3 * time.Minute) // the proxy notices that its streams have ended
		fresh := &application{t: c.T, api: a.api, token: a.token}
		fresh.must("pragma foreign_keys=on")
		for _, n := range c.Nodes() {
			n.Start()
		}
		c.Leader()
		fresh.fails("SQLITE_ERROR", stamp)
		fresh.must("pragma local_time=on", stamp)
	})
}
