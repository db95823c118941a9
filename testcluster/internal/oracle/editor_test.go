package oracle

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

var editor = flag.Bool("editor", false, "compare the JavaScript of the console's editor, which needs Node.js")

// TestEditorSameAsSQLite is TestSessionSameAsSQLite for the editor of the web console.
func TestEditorSameAsSQLite(t *testing.T) {
	if !*editor {
		t.Skip("make test-editor runs this test")
	}
	compareSessions(t, []sessionClient{{name: "editor", run: editorSession, grouping: untilError}})
}

func editorSession(ctx context.Context, db *database, node int, s sessionScript) (all []reply, _ error) {
	command := exec.CommandContext(ctx, "node", "testdata/editor.mjs", db.entrances[node].server.URL, db.name)
	for _, t := range s {
		command.Args = append(command.Args, t.String())
	}
	var stderr bytes.Buffer
	command.Env, command.Stderr = append(os.Environ(), "RSQLD_TOKEN="+db.token), &stderr
	printed, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("running Node.js: %w: %s", err, &stderr)
	}
	err = json.Unmarshal(printed, &all)
	return all, err
}
