package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/control"
)

func TestStatus(t *testing.T) {
	o := newOperator(t, 0)
	o.withDatabases("shop")
	screen, _ := o.must("status")
	mustContain(t, screen, "The cluster is healthy. It tolerates no failure", " leader ", "archive            not configured")
	o.fails("status --may-stop n1", 1, "do not stop n1: a majority needs every voter")
	o.fails("status --may-stop n7", 1, `there is no node "n7"`)
	o.fails(`status --may-stop ""`, 2, "must not be empty")
	o.fails("status --may-stop n1 --may-stop n2", 2, `already has the value "n1"`)

	o.must("database limit shop 1MiB")
	o.must(`sql --database shop -c "insert into t values(zeroblob(970000))"`)
	mustContain(t, o.command("status").output(t, 1), "The cluster is degraded", "warning: the database shop has 9", "remedy: delete rows")
	var s control.Survey
	if text := o.command("status --json").output(t, 1); json.Unmarshal([]byte(text), &s) != nil || s.Well || len(s.Nodes) != 1 || s.Databases != 2 {
		t.Errorf("the JSON is %s", text)
	}

	token, _ := o.must("user add ann --role admin --database shop")
	w := o.command("status")
	w.variables["RSQLD_TOKEN"] = strings.TrimSpace(token)
	w.expect(t, 2, "", "concerns the whole cluster")
}

func TestStatusScreen(t *testing.T) {
	for want, node := range map[string]string{
		"unknown without a leader": `{"role":"follower"}`,
		"repaired: n2: shop at 2026-01-02T03:04:05Z (diverged: why); it had acknowledged writes": `{"name":"n2",
			"healings":[{"database":"shop","time":"2026-01-02T03:04:05Z","kind":"diverged","reason":"why",
			"acknowledged":true}]}`,
	} {
		w := newWorld("status")
		w.cluster.rows = map[string][][]any{"survey": {{`{"tolerates":-1,"nodes":[` + node + `]}`}}}
		mustContain(t, w.output(t, 1), "The cluster is unavailable. No majority", want)
	}
}

// An archive counts as complete only once it can be restored.
func TestStatusOfArchive(t *testing.T) {
	for state, want := range map[string]string{
		`{"age_seconds":1.5}`:                    "has all writes that are older than 2s",
		`{"age_seconds":1.5,"unconfirmed":true}`: "not confirmed yet",
	} {
		w := newWorld("status")
		w.cluster.rows = map[string][][]any{"survey": {{`{"tolerates":-1,"archive":` + state + `}`}}}
		mustContain(t, w.output(t, 1), want)
	}
}

func TestMayStop(t *testing.T) {
	for args, want := range map[string]string{
		"": "n2 may be stopped: the cluster keeps its majority\n", "--json": `{"may_stop":true,"node":"n2","reason":null}` + "\n",
	} {
		w := newWorld(strings.Fields("status --may-stop 2 " + args)...)
		w.cluster.rows = map[string][][]any{"may_stop": {{"n2", nil}}}
		w.expect(t, 0, want, "")
	}
}
