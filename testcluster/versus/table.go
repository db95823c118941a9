package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A table formats the samples of two systems as Markdown.
type table struct {
	names  [2]string
	costs  bool      // with the processor time of an operation
	ratios []float64 // of the lines so far
}

func (t *table) header() string {
	cells := []string{"workload", "clients", t.names[0] + ", per second", t.names[1] + ", per second", "ratio"}
	cells = append(cells, "median, ms", "99th percentile, ms")
	if t.costs {
		for _, part := range partNames {
			cells = append(cells, fmt.Sprintf("%s, µs (%s / %s)", part, t.names[0], t.names[1]))
		}
	}
	return join(cells) + strings.Repeat("|---", len(cells)) + "|\n"
}

func (t *table) line(r row, samples [2][]sample) string {
	medians := func(value func(sample) float64) (first, second float64) {
		return median(samples[0], value), median(samples[1], value)
	}
	first, second := medians(sample.rate)
	cells := []string{label(r), strconv.Itoa(r.clients), rates(samples[0]), rates(samples[1]), fmt.Sprintf("%.2f", first/second)}
	t.ratios = append(t.ratios, first/second)
	for _, latency := range []func(sample) float64{
		func(s sample) float64 { return s.p50.Seconds() * 1e3 },
		func(s sample) float64 { return s.p99.Seconds() * 1e3 },
	} {
		first, second := medians(latency)
		cells = append(cells, fmt.Sprintf("%.3f / %.3f", first, second))
	}
	if t.costs {
		for part := range partNames {
			first, second := medians(func(s sample) float64 { return s.cost(part) })
			cells = append(cells, fmt.Sprintf("%.1f / %.1f", first, second))
		}
	}
	return join(cells)
}

// footer sums up the lines, of which there is at least one.
func (t *table) footer() string {
	sum := 0.0
	for _, ratio := range t.ratios {
		sum += math.Log(ratio)
	}
	return fmt.Sprintf("\nThe geometric mean of the ratios is %.2f, and the lowest is %.2f.\n",
		math.Exp(sum/float64(len(t.ratios))), slices.Min(t.ratios))
}

// A standing is the result of a contender.
type standing struct {
	system, variant string
	samples         []sample
	failures        float64 // per 1,000 transactions
	lost            int     // updates
	executions      executions
}

// applicationTable formats the standings of a row, with the ratio of each rate to those of the first ones, its bases.
func applicationTable(r row, standings []standing, bases int) string {
	cells := []string{fmt.Sprintf("%s, %d clients", label(r), r.clients), "per second"}
	for _, base := range standings[:bases] {
		cells = append(cells, "ratio to "+base.system+", "+base.variant)
	}
	cells = append(cells, "failures per 1,000", "lost updates", "median, ms", "99th percentile, ms", "leader, ms",
		"executions per read / write")
	text := "\n" + join(cells) + strings.Repeat("|---", len(cells)) + "|\n"
	for _, s := range standings {
		rate := median(s.samples, sample.rate)
		cells = []string{s.system + ", " + s.variant, rates(s.samples)}
		for _, base := range standings[:bases] {
			cells = append(cells, fmt.Sprintf("%.2f", rate/median(base.samples, sample.rate)))
		}
		leader := "" // unless the system tells its processor time
		if cost := median(s.samples, func(s sample) float64 { return s.cost(0) }); cost > 0 {
			leader = fmt.Sprintf("%.2f", cost/1e3)
		}
		text += join(append(cells, fmt.Sprintf("%.1f", s.failures), strconv.Itoa(s.lost),
			fmt.Sprintf("%.1f", median(s.samples, func(s sample) float64 { return s.p50.Seconds() * 1e3 })),
			fmt.Sprintf("%.1f", median(s.samples, func(s sample) float64 { return s.p99.Seconds() * 1e3 })), leader,
			s.executions.String()))
	}
	return text
}

func join(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func label(r row) string {
	text := "`" + r.workload + "`" + workloads[r.workload].detail
	if r.mode != "" {
		text += " with `" + modeKeys[r.mode] + "`"
	}
	if r.roundTrip > 0 {
		text += fmt.Sprintf(", %v to the clients", r.roundTrip)
	}
	return text
}

func median(samples []sample, value func(sample) float64) float64 {
	var values []float64
	for _, s := range samples {
		values = append(values, value(s))
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// rates formats the median rate, and in parentheses those of the slowest and the fastest round.
func rates(samples []sample) string {
	byRate := func(a, b sample) int { return cmp.Compare(a.rate(), b.rate()) }
	slowest, fastest := slices.MinFunc(samples, byRate), slices.MaxFunc(samples, byRate)
	return fmt.Sprintf("%s (%s–%s)", grouped(median(samples, sample.rate)), grouped(slowest.rate()), grouped(fastest.rate()))
}

// grouped rounds a rate and separates its thousands. A low rate keeps one decimal.
func grouped(rate float64) string {
	if rate < 100 {
		return fmt.Sprintf("%.1f", rate)
	}
	text := fmt.Sprintf("%.0f", rate)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
