package cli

import (
	"strings"
	"testing"
)

func TestUnknownVariablesOfArchive(t *testing.T) {
	for pair, isRefused := range map[string]bool{
		"RSQLD_ARCHIVE_KEY_FILE=/k": true, "RSQLD_ARCHIVE_URL=s3://b": true, "RSQLD_ARCHIVEKEY=k": true,
		"RSQLD_ARCHIVE_KEY=@k": false, "RSQLD_ARCHIVE_KEY_FILE=": false, "RSQLD_OTHER=1": false,
		"RSQLD_ARCHIVE_SERVICE_HOST=h": false, "RSQLD_ARCHIVE_PORT_9000_TCP_ADDR=h": false,
	} {
		w := newWorld("start", "--config", "missing") // which ends a start that accepts the variable
		w.Environ = func() []string { return []string{pair} }
		name, _, _ := strings.Cut(pair, "=")
		if code := w.run(); code != exitUsage || strings.Contains(w.err.String(), "variable "+name) != isRefused {
			t.Errorf("%s: exit code %d: %s", pair, code, w.err.String())
		}
	}
}

// A variable must not make an action grant or replace more, or restore less, than the script means.
func TestVariablesOfSingleActions(t *testing.T) {
	for pair, line := range map[string]string{
		"RSQLD_ROLE=": "user add ann", "RSQLD_TTL=": "user token ann",
		"RSQLD_OUTPUT=": "archive restore file:///a --yes",
		"RSQLD_TIME=":   "archive restore file:///a --yes", "RSQLD_DATABASE=shop": "archive restore file:///a --data new",
	} {
		w := newWorld(strings.Fields(line)...)
		name, value, _ := strings.Cut(pair, "=")
		w.variables[name] = value
		if code := w.run(); code != exitUsage || !strings.Contains(w.err.String(), name) || len(w.cluster.control) > 0 {
			t.Errorf("%s %s: exit code %d: %s", pair, line, code, w.err.String())
		}
	}
	o := newOperator(t, 0)
	for _, line := range []string{"user list", "user add ann --role read"} {
		w := o.command(line)
		w.variables["RSQLD_ROLE"] = ""
		if code := w.run(); code != 0 {
			t.Errorf("%s: exit code %d: %s", line, code, w.err.String())
		}
	}
}
