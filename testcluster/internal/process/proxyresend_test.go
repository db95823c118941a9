//go:build clients && unix

package process

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// resend kills a node between the commit of a write and its answer. The client is curl, which like a browser sends a
// request again if a connection that it has used before ends without an answer.
func (p *proxied) resend() {
	t := p.t
	p.nodes[0].Exec("create table payment(a)")
	byID := make(map[string]*Process)
	for _, n := range p.nodes {
		byID[fmt.Sprint(n.id())] = n
	}
	const slow = "with recursive slowly(x) as (select 1 union all select x + 1 from slowly) select max(x) from slowly"
	const execute = `{"type":"execute","stmt":{"sql":%q}},`
	request := func(requests string) []string {
		return []string{"--silent", "--http1.1", "--max-time", "30", "--cacert", filepath.Join(p.dir, "ca.crt"),
			"--header", "Authorization: Bearer " + p.token, "--output", filepath.Join(p.dir, "answer"),
			"--write-out", "status %{http_code} after %{num_connects} connects\n",
			"--header", "Content-Type: application/json",
			"--data", `{"requests":[` + requests + `{"type":"close"}]}`, "https://" + p.address + "/v2/pipeline"}
	}
	var args []string
	for range 2 * len(p.nodes) { // the proxy then has connections to reuse too
		args = append(append(args, request(fmt.Sprintf(execute, "select 1"))...), "--next")
	}
	args = append(args, request(fmt.Sprintf(execute+execute, "insert into payment values(1)", slow))...)
	curl := exec.CommandContext(harness.Timeout(t, time.Minute), "curl", args...)
	var printed bytes.Buffer
	curl.Stdout = &printed
	harness.Must(t, curl.Start())

	var serving *Process
	harness.Eventually(t, "the node that executes the request", func(context.Context) error {
		list, _ := p.nodes[0].subcommand("sessions")
		sessions, err := csv.NewReader(strings.NewReader(list)).ReadAll()
		for _, session := range sessions {
			if slices.ContainsFunc(session, func(field string) bool { return strings.Contains(field, "slowly") }) {
				serving = byID[session[slices.Index(sessions[0], "node")]]
			}
		}
		if serving == nil {
			return errors.Join(err, errors.New(list))
		}
		return nil
	})
	serving.Kill()
	err := curl.Wait()
	if !strings.HasSuffix(printed.String(), "status 502 after 0 connects\n") || err != nil {
		t.Errorf("curl has printed:\n%s%v", &printed, err)
	}
	serving.Start()
	if payments := serving.Value("select count(*) from payment"); payments != int64(1) {
		t.Errorf("one request has stored %v payments", payments)
	}
}
