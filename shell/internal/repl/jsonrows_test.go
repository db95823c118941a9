package repl

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

func printedAsJSON(t *testing.T, mode string, result *answer) (string, error) {
	client := newFake()
	client.answers["select 1"], client.answers["select 1;"] = result, result
	var out strings.Builder
	err := runScript(t, newShell(t, Options{Client: client, Stdout: &out, Stderr: &out, Mode: mode}), "select 1;")
	return out.String(), err
}

func TestJSONKeepsRepeatedColumns(t *testing.T) {
	out, err := printedAsJSON(t, "jsonl", &answer{
		columns: []driver.Column{{Name: "id"}, {Name: "id"}, {Name: "id_2"}, {Name: "id"}},
		rows:    [][]any{{"a", "b", "c", "d"}},
	})
	var row map[string]string
	want := map[string]string{"id": "a", "id_3": "b", "id_2": "c", "id_4": "d"}
	if err != nil || json.Unmarshal([]byte(out), &row) != nil || !maps.Equal(row, want) {
		t.Errorf("%s, %v", out, err)
	}
}

func TestJSONReplacesNoBytes(t *testing.T) {
	for _, mode := range []string{"json", "jsonl"} {
		out, err := printedAsJSON(t, mode, &answer{
			columns: []driver.Column{{Name: "city"}}, rows: [][]any{{"\ufffd"}, {"K\xf6ln"}},
		})
		if err == nil || !strings.Contains(out, `column "city" of row 2`) || strings.Count(out, "\ufffd") != 1 {
			t.Errorf("%s: %s, %v", mode, out, err)
		}
	}
}
