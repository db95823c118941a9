package heal

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/files"
)

func TestReplacedFilesYield(t *testing.T) {
	const size = 1000
	healed, confirmed := Incident{Kind: Damaged, Repaired: 10}, origin{Received: 10, Confirmed: 20}
	for name, c := range map[string]struct {
		incident Incident
		origin   origin
		wanted   int64
		yields   bool
	}{
		"confirmed":      {healed, confirmed, size, true},
		"too small":      {healed, confirmed, size + 1, false},
		"not yet":        {healed, origin{Source: 2, Received: 10, Confirmed: 5}, size, false},
		"still open":     {Incident{Kind: Damaged}, confirmed, size, false},
		"acknowledged":   {Incident{Kind: Diverged, Repaired: 10, Acknowledged: true}, confirmed, size, false},
		"never outvoted": {Incident{Kind: Disputed, Repaired: 10}, confirmed, size, false},
	} {
		dir, log := &datadir.Dir{Path: t.TempDir()}, slog.New(slog.DiscardHandler)
		k := &Keeper{Dir: dir, Log: log, History: OpenHistory(dir, log, time.Now)}
		c.incident.Kept = "old.sqlite"
		k.History.change(func(r *records) { r.Incidents, r.Origins[0] = []Incident{c.incident}, c.origin })
		if err := os.WriteFile(dir.File("old.sqlite"), make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		var holders files.Holders
		holders.Set(files.ReplacedFiles, k)
		yields := k.Spare() >= c.wanted
		holders.Release(files.AllHolders, func() int64 { return c.wanted })
		_, missing := os.Stat(dir.File("old.sqlite"))
		kept := k.History.Incidents()[0].Kept
		if yields != c.yields || (missing != nil) != yields || (kept == "") != yields {
			t.Errorf("%s: yields %t, the file: %v, recorded as %q", name, yields, missing, kept)
		}
	}
}
