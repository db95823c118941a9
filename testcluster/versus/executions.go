package main

import (
	"fmt"
	"strconv"
	"strings"
)

// executions counts the statements that transactions have sent, and how often the leader has executed them. Each count
// is for reads and for writes.
type executions struct{ sent, executed [2]float64 }

// executionsOf returns the counts so far, or zeros if the system does not tell them.
func executionsOf(s system) (e executions, err error) {
	c, isCluster := s.(*cluster)
	if !isCluster {
		return e, nil
	}
	var metrics strings.Builder
	if err := c.get(&metrics, "/metrics", patience); err != nil {
		return e, err
	}
	counts := map[string]*float64{
		`rsqld_transaction_statements_total{type="read"}`:  &e.sent[0],
		`rsqld_transaction_statements_total{type="write"}`: &e.sent[1],
		`rsqld_transaction_executions_total{type="read"}`:  &e.executed[0],
		`rsqld_transaction_executions_total{type="write"}`: &e.executed[1],
	}
	for line := range strings.SplitSeq(metrics.String(), "\n") {
		name, value, _ := strings.Cut(line, " ")
		if counts[name] == nil {
			continue
		}
		if *counts[name], err = strconv.ParseFloat(value, 64); err != nil {
			return e, fmt.Errorf("the metric %s: %w", name, err)
		}
	}
	return e, nil
}

// add adds the counts between two moments.
func (e *executions) add(before, after executions) {
	for i := range e.sent {
		e.sent[i] += after.sent[i] - before.sent[i]
		e.executed[i] += after.executed[i] - before.executed[i]
	}
}

// String returns the executions per read and per write, or "" without any counts.
func (e executions) String() string {
	if e == (executions{}) {
		return ""
	}
	return fmt.Sprintf("%.1f / %.1f", e.executed[0]/max(1, e.sent[0]), e.executed[1]/max(1, e.sent[1]))
}
