package metric

import (
	"maps"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"
)

// buckets is the number of buckets of a Histogram besides the last one, which has no upper bound.
const buckets = 20

// Histogram counts values in buckets whose upper bounds are 1, 2, 4 and so on, up to 2^19 units. The methods for durations use
// a unit of 50 µs, so that the bounds reach from 50 µs to 26 s.
type Histogram struct {
	counts [buckets + 1]atomic.Uint64
	sum    atomic.Int64
}

const timeUnit = 50 * time.Microsecond

// Add counts a number.
func (h *Histogram) Add(value int) { h.add(int64(value), 1) }

// AddTime counts a duration.
func (h *Histogram) AddTime(d time.Duration) { h.add(int64(d), int64(timeUnit)) }

// Since counts the time since began.
func (h *Histogram) Since(began time.Time) { h.AddTime(time.Since(began)) }

func (h *Histogram) add(value, unit int64) {
	above := uint64(max(value-1, 0) / unit) // 0 for values up to one unit, 1 up to two, 2 and 3 up to four
	h.counts[min(bits.Len64(above), buckets)].Add(1)
	h.sum.Add(value)
}

// Distribution is the content of a Histogram.
type Distribution struct {
	Count uint64
	Sum   float64
	// Buckets contains the number of values that are at most as large as the key.
	Buckets map[float64]uint64
}

// Time returns the sum of the durations.
func (h *Histogram) Time() time.Duration { return time.Duration(h.sum.Load()) }

// Numbers returns the distribution of numbers.
func (h *Histogram) Numbers() *Distribution { return h.distribution(1, 1) }

// Seconds returns the distribution of durations in seconds.
func (h *Histogram) Seconds() *Distribution {
	return h.distribution(timeUnit.Seconds(), float64(time.Second))
}

func (h *Histogram) distribution(unit, scale float64) *Distribution {
	d := &Distribution{Sum: float64(h.sum.Load()) / scale, Buckets: make(map[float64]uint64, buckets)}
	for i := range buckets {
		d.Count += h.counts[i].Load()
		d.Buckets[unit*float64(uint64(1)<<i)] = d.Count
	}
	d.Count += h.counts[buckets].Load()
	return d
}

// Quantile returns the duration that the given part of the values since an earlier distribution did not exceed, or 0 if there
// are none. Within a bucket it assumes that the values are evenly distributed.
func (d *Distribution) Quantile(before *Distribution, part float64) time.Duration {
	wanted := part * float64(d.Count-before.Count)
	low, below := 0.0, 0.0
	for _, high := range slices.Sorted(maps.Keys(d.Buckets)) {
		count := float64(d.Buckets[high] - before.Buckets[high])
		if count > 0 && count >= wanted {
			return time.Duration((low + (high-low)*(wanted-below)/(count-below)) * float64(time.Second))
		}
		low, below = high, count
	}
	if wanted == 0 {
		return 0
	}
	return time.Duration(low * float64(time.Second))
}

// Kind is the kind of a metric, as defined by Prometheus.
type Kind int

// The kinds of metrics.
const (
	// Counter is a number that never decreases while the node runs.
	Counter Kind = iota
	// Gauge is a current value.
	Gauge
	// Distributed is a histogram.
	Distributed
)

// Family is a metric with its values.
type Family struct {
	Name, Help string
	Kind       Kind
	// Labels are the names of the labels.
	Labels []string
	// Values contains one element for each combination of labels. It may be empty.
	Values []Value
}

// Value is a value of a Family.
type Value struct {
	Labels []string // in the order of Family.Labels
	Number float64
	// Distribution replaces Number for the kind Distributed.
	Distribution *Distribution
}
