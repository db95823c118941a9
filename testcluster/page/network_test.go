package page

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
)

// relay stands between a browser and a node. It closes the connection in place of some answers.
type relay struct {
	// doomed is a part of the path or the body of such requests, or nil. The node executes them.
	doomed atomic.Pointer[string]
	// isOnce makes the first such request the last one. cuts counts them.
	isOnce atomic.Bool
	cuts   atomic.Int32
}

// behindRelay makes browsers reach the node through a relay.
func (n *node) behindRelay() *relay {
	target, err := url.Parse(n.url)
	if err != nil {
		n.Fatal(err)
	}
	r, proxy := new(relay), httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		body, err := io.ReadAll(request.Body)
		if err != nil {
			return // the browser has left
		}
		request.Body = io.NopCloser(bytes.NewReader(body))
		doomed := r.doomed.Load()
		if doomed == nil || !strings.Contains(request.URL.Path+string(body), *doomed) {
			proxy.ServeHTTP(w, request)
			return
		}
		proxy.ServeHTTP(httptest.NewRecorder(), request)
		if r.isOnce.Load() {
			r.doomed.Store(nil)
		}
		r.cuts.Add(1)
		panic(http.ErrAbortHandler)
	}))
	n.Cleanup(server.Close)
	n.url = server.URL
	return r
}

// Chromium sends a request again if a connection that it has used before breaks. That must not write twice.
func TestResentWrite(t *testing.T) {
	n := startNode(t)
	n.sql("create table account(balance); insert into account values(100)")
	r := n.behindRelay()
	b := n.signIn("write")
	b.answers("select 1", "1")
	r.isOnce.Store(true)
	r.doomed.Store(new("balance - 10"))
	for _, want := range []string{"90", "80"} {
		b.run("update account set balance = balance - 10")
		b.shows("#results", "1 row changed")
		b.expect("the balance", n.sql("select balance from account"), want)
	}

	b.browse("account")
	r.doomed.Store(new("INSERT"))
	b.click("#add")
	b.submit("added")
	b.expect("the rows", n.sql("select count(*) from account"), "2")
	if cuts := r.cuts.Load(); cuts != 2 {
		t.Errorf("the relay has dropped %d answers, want 2", cuts)
	}
}

// A view that is first opened while its node is down says so, and Refresh shows it when the node is back.
func TestViewWithoutNode(t *testing.T) {
	for _, test := range []struct{ view, place, refresh, content string }{
		{"data", "#table", "#table button", "There are no rows"},
		{"activity", "#lists", "#ask", "Sessions"},
	} {
		t.Run(test.view, func(t *testing.T) {
			n := startNode(t)
			n.sql("create table t(a)")
			b := n.signIn("read")
			b.mayFail.Store(true)
			n.process.Stop(t)
			b.view(test.view)
			b.shows(test.place+" .error", "The node did not answer")
			evaluate[bool](b, `document.querySelector(`+js(test.place+" .error")+`).remove(), true`)
			b.click(test.refresh)
			b.shows(test.place+" .error", "The node did not answer")
			n.process.Start(t)
			b.clickAndLoad(test.refresh)
			b.shows(test.place, test.content)
		})
	}
}

// After a failed request for another page, Refresh shows the page from before.
func TestFailedPageKeepsPlace(t *testing.T) {
	n := startNode(t)
	n.sql("create table t(id integer primary key); insert into t select value from generate_series(1, 450)")
	r := n.behindRelay()
	b := n.signIn("read")
	b.mayFail.Store(true)
	b.browse("t")
	for _, test := range []struct{ reach, fail, rows string }{
		{"next", "#next", "101–200"}, {"last", "#previous", "351–450"}, {"previous", "#first", "251–350"},
	} {
		b.turn(test.reach)
		before := b.rows()
		r.doomed.Store(new("/v1/session"))
		b.click(test.fail)
		b.shows(".rows .error", "does not answer")
		r.doomed.Store(nil)
		b.click("#refresh")
		b.settle()
		b.expect("the rows", b.rows(), before)
		b.shows("#range", test.rows)
	}
}

// The page of a bound user has no stream that would end with the token.
func TestRevokedTokenOfBoundUser(t *testing.T) {
	n := startNode(t)
	b := startBrowser(t)
	b.do(chromedp.Navigate(n.url))
	const isOpen = `document.querySelector("#login").open`
	b.until(isOpen)
	b.enter("#token", 0, n.must("user", "add", "clerk", "--database", "default"))
	b.click("#credential button")
	b.answers("select 1", "1")
	b.mayFail.Store(true)
	n.must("user", "revoke", "clerk")
	b.run("select 2")
	b.until(isOpen)
	b.enter("#token", 0, n.must("user", "token", "clerk"))
	b.clickAndLoad("#credential button")
	b.answers("select 3", "3")
}
