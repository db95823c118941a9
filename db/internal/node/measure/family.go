package measure

import "github.com/rsqld/rsqld/db/internal/metric"

// Gauge returns a metric with one current value.
func Gauge(name, help string, value float64) metric.Family {
	return metric.Family{Name: name, Help: help, Kind: metric.Gauge, Values: []metric.Value{{Number: value}}}
}

// Counter returns a metric with one number that never decreases.
func Counter(name, help string, value float64) metric.Family {
	return metric.Family{Name: name, Help: help, Kind: metric.Counter, Values: []metric.Value{{Number: value}}}
}

// Histogram returns a metric with one distribution.
func Histogram(name, help string, d *metric.Distribution) metric.Family {
	return metric.Family{Name: name, Help: help, Kind: metric.Distributed, Values: []metric.Value{{Distribution: d}}}
}

// Boolean returns 1 for true and 0 for false.
func Boolean(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
