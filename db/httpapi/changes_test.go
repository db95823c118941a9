package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// A reader receives the changes of the tables that it names as events, and continues after the last id. The stream ends when it
// loses a right. A second reader exceeds the limit of the node.
func TestChanges(t *testing.T) {
	s := serve(t, db.Config{ChangesClients: 1}, httpapi.Options{})
	s.expect("GET", "/v1/changes", nil, http.StatusUnauthorized, "rsqld user add")
	token := s.control("user", "add", "reader", "role=read")
	s.expect("GET", "/v1/changes", bearer(token), http.StatusGone, "rsqld set changes.keep")
	s.expect("GET", "/v1/changes?from=x", bearer(token), http.StatusBadRequest, "not a log index")
	s.expect("GET", "/v1/changes?form=1", bearer(token), http.StatusBadRequest, "no parameter")
	s.expect("GET", "/v1/changes?tables=t,", bearer(token), http.StatusBadRequest, "empty name")
	s.control("set", "changes.keep=1h")
	s.expect("GET", "/v1/changes?from=1000000", bearer(token), http.StatusGone, "the newest log entry is")
	s.expect("GET", "/v1/changes?from=1", bearer(token), http.StatusGone, `"code":"GONE","index":`)

	stream := s.stream("/v1/changes?tables=u&tables=v,+T", token)
	s.expect("GET", "/v1/changes", bearer(token), http.StatusTooManyRequests, "--changes-clients")
	var index uint64
	for _, sql := range []string{"create table t(id integer primary key, a)", "create table other(a)", "insert into other values(1)",
		`insert into t values(1, 'é"'), (9007199254740993, x'01')`, "update t set a = 2.0 where id = 1; insert into other values(2)"} {
		results, err := s.admin.Execute(t.Context(), driver.Request{SQL: sql, Atomic: true})
		if err != nil {
			t.Fatal(err)
		}
		for results.NextResult() {
			index = results.Done().Index
		}
	}
	const large = `{"integer":"9007199254740993"}`
	for i, want := range []string{
		`{"index":%d,"operation":"schema","sql":"create table t(id integer primary key, a)","last":true}`,
		`{"index":%d,"operation":"schema","sql":"create table other(a)","last":true}`,
		`{"index":%d,"operation":"insert","table":"t","key":{"id":1},"before":null,"after":{"id":1,"a":"é\""},"last":false}`,
		`{"index":%d,"operation":"insert","table":"t","key":{"id":` + large + `},"before":null,"after":{"id":` + large + `,"a":{"base64":"AQ=="}},"last":true}`,
		`{"index":%d,"operation":"update","table":"t","key":{"id":1},"before":{"id":1,"a":"é\""},"after":{"id":1,"a":2.0},"last":true}`,
	} {
		want = fmt.Sprintf(want, index-uint64([]int{4, 3, 1, 1, 0}[i]))
		var got json.RawMessage
		if !stream.next(&got) || string(got) != want {
			t.Fatalf("event %d is %s, want %s", i, got, want)
		}
	}
	stream.response.Body.Close()

	s.await("/v1/changes?from=1", bearer(token), http.StatusGone, "") // the node has noticed that the first reader has left
	stream = s.stream(fmt.Sprintf("/v1/changes?from=%d&tables=other", index), token)
	var event struct{ After map[string]int }
	if !stream.next(&event) || event.After["a"] != 2 {
		t.Errorf("the first event is %+v", event)
	}
	if got := stream.response.Header.Get("X-Accel-Buffering"); got != "no" {
		t.Errorf("X-Accel-Buffering is %q", got)
	}
	var end struct{ Error string }
	if text := s.control("user", "remove", "reader"); strings.Contains(text, "error") || !stream.next(&end) || end.Error == "" || stream.next(&event) {
		t.Errorf("the stream ends with %+v, and continues with %+v (%s)", end, event, text)
	}
}

func TestFeedNamesExpiredToken(t *testing.T) {
	whole.Start(t, whole.Options{Nodes: 1}, func(c *whole.Cluster) {
		if _, err := c.Leader().Control("set", "changes.keep=1h"); err != nil {
			c.Fatal(err)
		}
		rows, err := c.Leader().Control("user", "add", "reader", "ttl=1m")
		if err != nil {
			c.Fatal(err)
		}
		a := &application{t: c.T, api: leaderAPI(c), token: rows[0][0].(string)}
		_, last, _ := strings.Cut(a.send("GET", "/v1/changes", "").Body.String(), "event: error")
		if !strings.Contains(last, "expired") || !strings.Contains(last, `"UNAUTHORIZED"`) {
			c.Errorf("the last event is %s", last)
		}
	})
}
