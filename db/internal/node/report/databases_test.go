package report

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/measure"
)

// All three metrics are about the 20 databases with the most time, even if others have more requests.
func TestLoadMetrics(t *testing.T) {
	var all []model.Database
	work := make(map[model.DatabaseID]measure.Work)
	seconds, reads, writes := map[string]float64{}, map[string]float64{}, map[string]float64{}
	for i := range int64(30) {
		d := model.Database{ID: model.DatabaseID(i), Name: fmt.Sprint("d", i)}
		all, work[d.ID] = append(all, d), measure.Work{Time: time.Duration(i) * time.Second, Reads: 100 - i, Writes: 50 - i}
		if i >= 10 {
			seconds[d.Name], reads[d.Name], writes[d.Name] = float64(i), float64(100-i), float64(50-i)
		}
	}
	got := make(map[string]map[string]float64)
	for _, f := range loadMetrics(all, work) {
		got[f.Name] = valuesOf(t, f)
	}
	want := map[string]map[string]float64{
		"rsqld_database_seconds_total": seconds, "rsqld_database_reads_total": reads, "rsqld_database_writes_total": writes,
	}
	if !maps.EqualFunc(got, want, maps.Equal) {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
	if all[0].ID != 0 {
		t.Error("the engine's list of databases was sorted")
	}
}
