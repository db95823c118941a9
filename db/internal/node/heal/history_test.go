package heal

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/raft"
)

// A restart keeps the open incidents and the newest closed ones. A damaged file does not prevent it.
func TestHistoryIsStored(t *testing.T) {
	dir := &datadir.Dir{Path: t.TempDir()}
	start := func() *History { return OpenHistory(dir, slog.New(slog.DiscardHandler), time.Now) }
	start().change(func(r *records) {
		for i := range raft.Index(maxIncidents) {
			r.Incidents = append(r.Incidents, Incident{Found: i, Repaired: i})
		}
	})
	start().contest(500)
	start().contest(500)
	got := start().Incidents()
	if len(got) != maxIncidents || !got[0].IsOpen() || got[1].Found != 2 || got[maxIncidents-1].Repaired != 500 {
		t.Errorf("got %+v", got)
	}
	if err := os.WriteFile(dir.File(historyFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := start().Incidents(); got != nil {
		t.Errorf("after damage: %+v", got)
	}
}
