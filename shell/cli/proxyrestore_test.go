package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi"
)

// A proxy serves the cluster that a restore has put in the place of a lost one, although an open stream keeps it from
// ever being idle. That stream does not continue its transaction there.
func TestProxyFollowsReplacedCluster(t *testing.T) {
	old, restored := newOperator(t, 0), newOperator(t, 0)
	old.must(`sql -c "create table t(a)"`)
	token, _ := old.must("user add ann --database default")
	saved := savedFrom(old)
	addresses := []string{old.cluster.Address(1), restored.cluster.Address(1)}
	proxy, err := httpapi.NewProxy(driver.Config{Addresses: addresses}, httpapi.ProxyOptions{Wait: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	execute := func(stream, sql string, succeeds bool) (next string) {
		t.Helper()
		body := fmt.Sprintf(`{"baton":%q,"requests":[{"type":"execute","stmt":{"sql":%q}}]}`, stream, sql)
		r := httptest.NewRequest(http.MethodPost, "http://localhost/v3/pipeline", strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		proxy.ServeHTTP(w, r)
		var answer struct{ Baton string }
		err := json.Unmarshal(w.Body.Bytes(), &answer)
		if err != nil || strings.Contains(w.Body.String(), `"type":"ok"`) != succeeds {
			t.Fatalf("%s: %d %s, %v", sql, w.Code, w.Body, err)
		}
		return answer.Baton
	}
	stream := execute(execute("", "begin", true), "insert into t values('lost')", true)
	if err := old.cluster.Kill(1); err != nil {
		t.Fatal(err)
	}
	restored.must("restore --all --yes --keep-tokens " + saved)

	execute("", "insert into t values('new')", true)
	execute(stream, "commit", false)
	execute("", "insert into t values('newer')", true)
	restored.prints(`sql -c "select group_concat(a, ' ') from t"`, "new newer\n")
}
