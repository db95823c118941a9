package report

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/measure"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The labels are those of docs/metrics.md. The leader does not count what another node relays.
func TestRequestMetrics(t *testing.T) {
	var m measure.Counters
	for _, relayed := range []bool{false, false, true} {
		m.Count(relayed, measure.ReadRequest, sqlpb.Level_LEVEL_LOCAL, 0, time.Second)
	}
	m.Count(false, measure.ReadRequest, sqlpb.Level_LEVEL_STRONG, sqlpb.Class_CLASS_NO_QUORUM, time.Second)
	m.Count(false, measure.WriteRequest, sqlpb.Level_LEVEL_SESSION, sqlpb.Class_CLASS_OUTCOME_UNKNOWN, time.Second)
	m.Count(false, measure.TransactionRequest, 0, sqlpb.Class_CLASS_BUSY, time.Second)
	m.Count(false, measure.ControlRequest, 0, sqlpb.Class_CLASS_DENIED, time.Second)
	requests, durations := requestMetrics(&m)
	want := map[string]float64{
		"read,local,ok": 2, "read,strong,no_quorum": 1, "write,session,outcome_unknown": 1,
		"transaction,,busy": 1, "control,,denied": 1,
	}
	if got := valuesOf(t, requests); !maps.Equal(got, want) {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
	seconds := make(map[string]float64)
	for _, v := range durations.Values {
		seconds[strings.Join(v.Labels, ",")] = v.Distribution.Sum
	}
	if want := map[string]float64{"read": 3, "write": 1, "transaction": 1, "control": 1}; !maps.Equal(seconds, want) {
		t.Errorf("the sums of the durations are %v, want %v", seconds, want)
	}
}

// A level or a class that is added to the protocol must not be missing in the metric.
func TestEveryResultIsCounted(t *testing.T) {
	var m measure.Counters
	for level := range sqlpb.Level_name {
		for class := range sqlpb.Class_name {
			m.Count(false, measure.ReadRequest, sqlpb.Level(level), sqlpb.Class(class), 0)
		}
	}
	requests, _ := requestMetrics(&m)
	if got, want := len(valuesOf(t, requests)), len(sqlpb.Level_name)*len(sqlpb.Class_name); got != want {
		t.Errorf("the metric has %d values, want %d", got, want)
	}
}
