package httpapi_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A node waits only for clients that still poll it, and serves new transactions meanwhile.
func TestWithdraw(t *testing.T) {
	const s = time.Second
	whole.Start(t, whole.Options{Nodes: 2, Learners: 1}, func(c *whole.Cluster) {
		token := addUser(c, "shop")
		for _, test := range []struct {
			path   string
			pauses []time.Duration // after each check
			want   time.Duration
		}{
			{"/readyz", nil, 0},
			{"/readyz", []time.Duration{0}, 0},
			{"/readyz", []time.Duration{s, s, s / 2}, 4 * s},
			{"/readyz", []time.Duration{2 * s, s / 10, 0}, 7 * s},
			{"/readyz", []time.Duration{10 * s, 9 * s}, 15 * s},
			{"/readyz", []time.Duration{s, s, 5 * s}, 0},
			{"/readyz", []time.Duration{time.Minute, 0}, 0},
			{"/readyz?once", []time.Duration{s, s}, 0},
			{"/healthz", []time.Duration{s, s}, 0},
		} {
			api, err := httpapi.New(c.Node(1).DB(), httpapi.Options{})
			if err != nil {
				c.Fatal(err)
			}
			check := func(path string, want int) {
				w := httptest.NewRecorder()
				if api.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost"+path, nil)); w.Code != want {
					c.Errorf("%s has status %d, want %d", path, w.Code, want)
				}
			}
			for _, pause := range test.pauses {
				check(test.path, http.StatusOK)
				time.Sleep(pause)
			}
			began := time.Now()
			if api.Withdraw(c.Context()); time.Since(began).Round(s) != test.want {
				c.Errorf("%+v: waited for %v", test, time.Since(began))
			}
			check("/readyz", http.StatusServiceUnavailable)
			check("/readyz?stopping=404", http.StatusNotFound)
			(&application{t: c.T, api: api, token: token}).must("begin", "commit")
			api.Close()
		}
	})
}

// polledAPI returns an API whose withdrawal takes 13 s.
func polledAPI(c *whole.Cluster, n *whole.Node) *httpapi.API {
	api, err := httpapi.New(n.DB(), httpapi.Options{})
	if err != nil {
		c.Fatal(err)
	}
	for range 2 {
		time.Sleep(4 * time.Second)
		api.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/readyz", nil))
	}
	return api
}

func TestLoneNodeStopsAtOnce(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		api := polledAPI(c, c.Node(1))
		defer api.Close()
		began := time.Now()
		if api.Withdraw(c.Context()); time.Since(began) > 0 {
			c.Errorf("it has waited for %v", time.Since(began))
		}
	})
}

// No check counts on a stopping leader. It hands over as soon as that costs no transaction.
func TestOneReadiness(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		expect := func(err error, want string) {
			c.Helper()
			if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				c.Errorf("got %v, want %q", err, want)
			}
		}
		stopping, other := c.Leader(), c.Follower()
		api, writer, admin := polledAPI(c, stopping), c.Client(stopping.Number()), c.Client(other.Number())
		defer api.Close()
		expect(writer.Exec("begin immediate; create table t(x)"), "")
		var withdrawal sync.WaitGroup
		defer withdrawal.Wait()
		withdrawal.Go(func() { api.Withdraw(c.Context()) })
		time.Sleep(4 * time.Second)
		expect(admin.Control("demote", other.DB().Name()), "is stopping")
		expect(writer.Exec("commit"), "")
		if time.Sleep(time.Second); c.Leader() == stopping {
			c.Error("it still leads")
		}
		expect(stopping.DB().Ready(c.Context(), time.Minute), "is stopping")
		_, err := stopping.Control("health")
		expect(err, "is stopping")
		check, err := control.New(admin.Conn().Control).MayStop(c.Context(), other.DB().Name())
		expect(cmp.Or(err, errors.New(check.Refusal)), stopping.DB().Name()+" is stopping")
		expect(admin.Control("remove", other.DB().Name()), "is stopping")
		stopping.Exec("insert into t values(1)")
	})
}

// A script may stop several voters at once, and remove them before they are gone.
func TestRemoveStoppingVoters(t *testing.T) {
	whole.Start(t, whole.Options{}, func(c *whole.Cluster) {
		leader := c.Leader()
		others := []*whole.Node{c.Node(leader.Number()%3 + 1), c.Node((leader.Number()+1)%3 + 1)}
		for _, n := range others {
			n.DB().Withdraw(c.Context())
		}
		for _, n := range others {
			if _, err := leader.Control("remove", n.DB().Name()); err != nil {
				c.Error(err)
			}
			n.Kill()
		}
		leader.Exec("create table t(x)")
	})
}
