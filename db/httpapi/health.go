package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/metric"
)

// readyFor is how long the result of a readiness check is used for further requests, which need no credential.
const readyFor = 100 * time.Millisecond

// health reports that the process responds.
func (a *API) health(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }

// ready reports whether the node can serve clients. Only users of the whole cluster learn the reason if it cannot, because it may
// concern any database.
func (a *API) ready(w http.ResponseWriter, r *http.Request) {
	if a.stopping.Load() {
		status := http.StatusServiceUnavailable
		if r.URL.Query().Get("stopping") == "404" { // for HAProxy, which then lets running requests end
			status = http.StatusNotFound
		}
		http.Error(w, "stopping", status)
		return
	}
	err := a.readiness.check(func() error {
		// The result is shared, so it must not depend on the client of this request.
		return a.backend.Ready(context.WithoutCancel(r.Context()), a.options.ReadyLag)
	})
	if err == nil {
		a.pollers.note(r)
		fmt.Fprintln(w, "ready")
		return
	}
	reason := "not ready"
	if a.node == nil { // a proxy knows nothing about databases
		reason = err.Error()
	} else if r.Header.Get("Authorization") != "" {
		user, denied := a.account(r)
		if denied != nil {
			writeError(w, denied)
			return
		}
		if user.Database == "" {
			reason = err.Error()
		}
	}
	w.WriteHeader(http.StatusServiceUnavailable)
	fmt.Fprintln(w, reason)
}

// survey answers with the object of `rsqld status --json`.
func (a *API) survey(w http.ResponseWriter, r *http.Request) {
	var s control.Survey
	err := a.administer(r, func(ctx context.Context, c control.Client) (err error) {
		s, err = c.Survey(ctx)
		return err
	})
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, s)
}

// readiness contains the result of the newest check.
type readiness struct {
	mu  sync.Mutex // held during a check
	at  time.Time
	err error
}

func (r *readiness) check(check func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.at.IsZero() || time.Since(r.at) > readyFor {
		r.err = check()
		r.at = time.Now()
	}
	return r.err
}

// metricsHandler returns the handler that exports the metrics of a node and of its process to Prometheus.
func metricsHandler(node Node) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector{node}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4})
}

// collector implements [prometheus.Collector].
type collector struct{ node Node }

// Describe sends no descriptions, because the node determines the metrics at each request.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the current values.
func (c collector) Collect(metrics chan<- prometheus.Metric) {
	for _, family := range c.node.Metrics() {
		desc := prometheus.NewDesc(family.Name, family.Help, family.Labels, nil)
		for _, value := range family.Values {
			metrics <- constant(desc, family.Kind, value)
		}
	}
}

func constant(desc *prometheus.Desc, kind metric.Kind, v metric.Value) prometheus.Metric {
	switch kind {
	case metric.Distributed:
		return prometheus.MustNewConstHistogram(desc, v.Distribution.Count, v.Distribution.Sum, v.Distribution.Buckets, v.Labels...)
	case metric.Counter:
		return prometheus.MustNewConstMetric(desc, prometheus.CounterValue, v.Number, v.Labels...)
	}
	return prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, v.Number, v.Labels...)
}
