package report

import (
	"context"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/metric"
	"github.com/rsqld/rsqld/db/internal/node/survey"
	"github.com/rsqld/rsqld/db/internal/node/task"
)

// valuesOf returns the numbers of a metric by their labels, which are joined with commas.
func valuesOf(t *testing.T, f metric.Family) map[string]float64 {
	t.Helper()
	values := make(map[string]float64)
	for _, v := range f.Values {
		labels := strings.Join(v.Labels, ",")
		if _, repeated := values[labels]; repeated || len(v.Labels) != len(f.Labels) {
			t.Errorf("%s: Prometheus refuses the labels %q", f.Name, v.Labels)
		}
		values[labels] = v.Number
	}
	return values
}

// Each check has a value even if nothing is wrong, so that monitoring can tell health from silence.
func TestHealthMetricCountsWarnings(t *testing.T) {
	rp := &Reporter{life: task.NewLifetime()}
	got := rp.HealthMetric(func(context.Context) control.Survey {
		return control.Survey{Warnings: []control.Warning{
			{Check: "quorum"}, {Check: "disk", Node: "n1"}, {Check: "disk", Node: "n2"}, {Check: "disk", Node: "n2"},
		}}
	})
	want := make(map[string]float64)
	for _, check := range survey.Checks {
		want[string(check)+","] = 0
	}
	maps.Copy(want, map[string]float64{"quorum,": 1, "disk,n1": 1, "disk,n2": 2})
	if got := valuesOf(t, got); !maps.Equal(got, want) {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}

// A silent member delays a survey by seconds. A scrape waits for that only if it has no recent result.
func TestScrapeDuringSlowSurvey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow, brief = 3 * time.Second, 100 * time.Millisecond
		rp := &Reporter{life: task.NewLifetime()}
		var surveys atomic.Int64
		ask := func(context.Context) control.Survey { // the number of warnings is that of the survey
			warnings := make([]control.Warning, surveys.Add(1))
			time.Sleep(slow)
			return control.Survey{Warnings: warnings}
		}
		for _, step := range []struct {
			name         string
			after, takes time.Duration
			survey       float64
		}{
			{"the first scrape", 0, slow, 1},
			{"the next one", 0, brief, 1},
			{"while its survey runs", 0, brief, 1},
			{"after its survey", slow, brief, 2},
			{"after a long pause", time.Hour, slow, 4},
		} {
			time.Sleep(step.after)
			began := time.Now()
			if got := valuesOf(t, rp.HealthMetric(ask))[","]; got != step.survey || time.Since(began) != step.takes {
				t.Errorf("%s: got survey %v after %v, want %v after %v", step.name, got, time.Since(began), step.survey, step.takes)
			}
		}
		rp.life.Drain()
		if got := rp.HealthMetric(ask); len(got.Values) != 0 {
			t.Errorf("a closing node reports %v", got.Values)
		}
	})
}
