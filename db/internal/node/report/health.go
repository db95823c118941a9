package report

import (
	"context"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/metric"
	"github.com/rsqld/rsqld/db/internal/node/survey"
)

// A survey waits seconds for a silent member, and scrapes must not time out just then. So a scrape waits only for
// surveyWait if there is an earlier result that is younger than surveyAge.
const (
	surveyWait = 100 * time.Millisecond
	surveyAge  = 2 * time.Minute
)

// surveyRun is a survey for the metrics. Its other fields are set when done is closed.
type surveyRun struct {
	done     chan struct{}
	ended    time.Time
	warnings []control.Warning
}

// HealthMetric counts the warnings of the survey that ask makes. It has no values when the node closes.
func (rp *Reporter) HealthMetric(ask func(context.Context) control.Survey) metric.Family {
	f := metric.Family{Name: "rsqld_health_warnings", Kind: metric.Gauge, Labels: []string{"check", "node"},
		Help: "Warnings of `rsqld status` at this node, by health check and by the member that they concern."}
	run, last := rp.beginSurvey(ask)
	if run == nil {
		return f
	}
	var impatient <-chan time.Time
	if last != nil && time.Since(last.ended) < surveyAge {
		impatient = time.After(surveyWait)
	}
	select {
	case <-run.done:
	case <-impatient:
		run = last
	}
	for _, check := range survey.Checks {
		f.Values = append(f.Values, metric.Value{Labels: []string{string(check), ""}})
	}
	for _, w := range run.warnings {
		labels := []string{w.Check, w.Node}
		if i := slices.IndexFunc(f.Values, func(v metric.Value) bool { return slices.Equal(v.Labels, labels) }); i < 0 {
			f.Values = append(f.Values, metric.Value{Labels: labels, Number: 1})
		} else {
			f.Values[i].Number++
		}
	}
	return f
}

// beginSurvey starts a survey unless one runs or the node closes. It also returns the last one that has ended.
func (rp *Reporter) beginSurvey(ask func(context.Context) control.Survey) (running, last *surveyRun) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	if rp.surveying != nil {
		return rp.surveying, rp.surveyed
	}
	ctx, leave, ok := rp.life.Enter(context.Background())
	if !ok {
		return nil, nil
	}
	run := &surveyRun{done: make(chan struct{})}
	rp.surveying = run
	go func() {
		defer leave()
		defer close(run.done)
		run.warnings, run.ended = ask(ctx).Warnings, time.Now()
		rp.mu.Lock()
		defer rp.mu.Unlock()
		rp.surveyed, rp.surveying = run, nil
	}()
	return run, rp.surveyed
}
