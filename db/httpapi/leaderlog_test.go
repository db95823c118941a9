package httpapi

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
)

func TestLeaderLog(t *testing.T) {
	var text strings.Builder
	var log leaderLog
	// The leader 1 is paused and resumes. Then the leader 2 is elected again, and the cluster is recovered at node 3.
	for _, s := range []string{"0 5 1", "0 6 2", "0 5 1", "0 6 2", "0 7 0", "0 7 2", "1 2 3"} {
		status := map[string]string{"epoch": s[:1], "term": s[2:3], "leader": s[4:]}
		if err := log.add(status, slog.New(slog.NewTextHandler(&text, nil))); err != nil {
			t.Fatal(err)
		}
	}
	changes := regexp.MustCompile(`leader=.*`).FindAllString(text.String(), -1)
	if strings.Join(changes, ", ") != "leader=2 previous=1, leader=3 previous=2" {
		t.Errorf("the log has:\n%s", &text)
	}
}
