package heal

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/model"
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

// A copy counts as independent only in the checks after the one that has confirmed it.
func TestConfirmationKeepsTheVote(t *testing.T) {
	const database, sender, check = 7, 2, 20
	h := OpenHistory(&datadir.Dir{Path: t.TempDir()}, slog.New(slog.DiscardHandler), time.Now)
	h.change(func(r *records) { r.Origins[database] = origin{Source: sender, Received: 10} })
	for range 2 { // a crash repeats the judgement
		h.confirm([]model.DatabaseID{database}, check, false)
		if same, next := h.SourceAt(database, check), h.SourceAt(database, check+1); same != sender || next != 0 {
			t.Errorf("the source is %d in the same check and %d in the next, want %d and none", same, next, sender)
		}
	}
}
