//go:build monitoring

package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/launch"
)

const monitoring = "../../../deploy/monitoring/"

// prometheus is a running Prometheus server.
type prometheus struct {
	*testing.T
	url string
}

// startPrometheus scrapes the processes every 200 ms.
func startPrometheus(t *testing.T, token string, nodes ...*Process) *prometheus {
	t.Helper()
	dir, targets := t.TempDir(), []string(nil)
	for _, p := range nodes {
		targets = append(targets, strings.TrimPrefix(printedURL.FindStringSubmatch(p.Logs.String())[1], "http://"))
	}
	rules, err := filepath.Abs(monitoring + "alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := json.Marshal(map[string]any{
		"rule_files": []string{rules},
		"scrape_configs": []any{map[string]any{
			"job_name": "rsqld", "scrape_interval": "200ms", "scrape_timeout": "200ms", "authorization": map[string]string{"credentials": token},
			"static_configs": []any{map[string]any{"targets": targets}},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(dir, "prometheus.yml") // JSON is YAML
	harness.Must(t, os.WriteFile(config, encoded, 0o600))
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := free.Addr().String()
	free.Close()
	command := exec.Command("prometheus", "--config.file", config, "--storage.tsdb.path", dir, "--web.listen-address", address, "--log.level", "warn")
	launch.Spawn(t, command)
	return &prometheus{t, "http://" + address}
}

// query returns the number of time series in the result of an expression.
func (p *prometheus) query(ctx context.Context, expression string) (series int, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+"/api/v1/query?query="+url.QueryEscape(expression), nil)
	if err != nil {
		return 0, err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	var result struct {
		Error string
		Data  struct{ Result []any }
	}
	if err := json.NewDecoder(answer.Body).Decode(&result); err != nil {
		return 0, err
	}
	if result.Error != "" {
		return 0, fmt.Errorf("%s: %s", expression, result.Error)
	}
	return len(result.Data.Result), nil
}

// expect waits until an expression has a result, or none.
func (p *prometheus) expect(expression string, some bool) {
	p.Helper()
	harness.Eventually(p.T, "the result of "+expression, func(ctx context.Context) error {
		series, err := p.query(ctx, expression)
		if err == nil && (series > 0) != some {
			err = fmt.Errorf("%d time series", series)
		}
		return err
	})
}

// dashboardQueries returns the expressions of the dashboard with its variables replaced.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	content, err := os.ReadFile(monitoring + "grafana.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(content, &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, strings.NewReplacer("$instance", ".*", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	return queries
}

// tool runs promtool, which must succeed.
func tool(t *testing.T, input string, args ...string) {
	t.Helper()
	command := exec.Command("promtool", args...)
	command.Stdin = strings.NewReader(input)
	if out, err := command.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

// Every query of the dashboard returns data from a real cluster. The metrics of the alerts exist. Only the alert about
// the verification has a reason to fire while the cluster is healthy, and others have one as the nodes stop. promtool accepts the
// names of all metrics.
func TestMonitoring(t *testing.T) {
	defer http.DefaultClient.CloseIdleConnections()
	nodes := Trio(t, "--http", "127.0.0.1:0", "--disk-reserve", "64MiB", "--set", "databases.max_bytes=1GiB",
		"--archive", fileURL(t.TempDir()))
	n1 := nodes[0]
	token := n1.NewUser("prometheus", "monitor")
	n1.Exec("create table t(a)", "insert into t values(1)")
	n1.expectHTTP("/metrics", token, http.StatusOK, "rsqld_term")
	_, metrics, err := n1.fetch(t.Context(), "/metrics", token)
	if err != nil {
		t.Fatal(err)
	}
	tool(t, metrics, "check", "metrics")
	tool(t, "", "check", "rules", monitoring+"alerts.yml")
	tool(t, "", "check", "config", "--syntax-only", monitoring+"prometheus.yml")
	p := startPrometheus(t, token, nodes...)
	for _, query := range dashboardQueries(t) {
		if !strings.Contains(query, `result!="ok"`) {
			p.expect(query, true)
		}
	}
	_, sqlErr := n1.local(t.Context(), "select nonsense")
	if sqlErr == nil {
		t.Fatal(errors.New("a wrong statement succeeds"))
	}
	p.expect(`rsqld_requests_total{result="sql"}`, true)
	rules, err := os.ReadFile(monitoring + "alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	alerts := make(map[string]string)
	for _, alert := range regexp.MustCompile(`(?m)alert: Rsqld(.*)\n +expr: (.*)$`).FindAllStringSubmatch(string(rules), -1) {
		alerts[alert[1]] = alert[2]
		p.expect(alert[2], alert[1] == "ArchiveNeverVerified")
	}
	if len(alerts) != strings.Count(string(rules), "- alert:") {
		t.Fatalf("only %d alerts were found", len(alerts))
	}
	for _, name := range regexp.MustCompile(`rsqld_\w+`).FindAllString(string(rules), -1) {
		p.expect(name, name != "rsqld_archive_verified_timestamp_seconds")
	}
	leader := LeaderOf(t, nodes...)
	others := Except(nodes, leader)
	others[0].Kill()
	p.expect(alerts["VoterUnreachable"], true)
	p.expect(alerts["NodeDown"], true)
	others[1].Kill()
	p.expect(alerts["NoLeader"], true)
	leader.Kill()
	p.expect(alerts["NoNodeUp"], true)
}

// TestMonitoringRules evaluates the alerts on the time series in alerts_test.yml.
func TestMonitoringRules(t *testing.T) { tool(t, "", "test", "rules", monitoring+"alerts_test.yml") }
