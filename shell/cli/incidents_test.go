package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestIncidents(t *testing.T) {
	rows := [][]any{{`{"id":"5c1e07aa","kind":"archive_gap","time":"2026-01-02T03:04:05Z","node":"n2","text":"lost\u001b",
		"remedy":"look","may_have_lost_data":true}`}}
	w := newWorld("incidents")
	w.cluster.rows = map[string][][]any{"incident_list": rows}
	mustContain(t, w.output(t, 0), "5c1e07aa  2026-01-02T03:04:05Z  archive_gap, not acknowledged\n  n2: lost", "\n  look\n")
	if strings.Contains(w.out.String(), "\x1b") {
		t.Errorf("an escape reaches the terminal: %q", w.out.String())
	}

	w = newWorld("incidents", "acknowledge", "a", "b")
	if w.output(t, 0); !slices.Equal(w.cluster.control, []string{"acknowledge a b"}) {
		t.Errorf("the command sends %q", w.cluster.control)
	}
	newWorld("incidents", "acknowledge").expect(t, 2, "", "usage: rsqld incidents")
	if got := newWorld("incidents", "--json").output(t, 0); got != "[]\n" {
		t.Errorf("an empty list is %q", got)
	}
}
