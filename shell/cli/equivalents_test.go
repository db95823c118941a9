package cli

import (
	"strings"
	"testing"
)

func TestEquivalents(t *testing.T) {
	for line, want := range map[string]string{
		"-http-addr localhost:4001": "use --listen", "--data-dir=d": "use --data", "-node-id 1": "use --name",
		"-raft-non-voter": "use --learner", "shell": "use rsqld sql", "sql -H db1": "use --addr",
		"-port 4002": "use --listen", "-addr :4002": "use --listen", "-peers a,b": "use --join",
		"-replica":               "use --learner",
		"status --endpoints db1": "use --addr",
	} {
		w := newWorld(strings.Fields(line)...)
		if code := Main(w.Environment); code != exitUsage || !strings.Contains(w.err.String(), want) {
			t.Errorf("%s: exit code %d, %q", line, code, w.err.String())
		}
	}
}
