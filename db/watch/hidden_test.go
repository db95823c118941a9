package watch

import (
	"log/slog"
	"strings"
	"testing"
)

func TestHiddenChangesNoLog(t *testing.T) {
	var text, json strings.Builder
	both := slog.NewMultiHandler(slog.NewTextHandler(&text, nil), slog.NewJSONHandler(&json, nil))
	slog.New(new(Journal).Handler(both)).Info("done", Hidden, "user", "ann")
	if !strings.HasSuffix(text.String(), " msg=done user=ann\n") ||
		!strings.HasSuffix(json.String(), `"msg":"done","user":"ann"}`+"\n") {
		t.Errorf("the logs are\n%s%s", &text, &json)
	}
}
