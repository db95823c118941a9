// Package metric, which is for rsqld's own use, counts and measures the work of a node.
//
// The types in this package are updated for each request. An update is a few atomic additions: it allocates no memory and
// takes no lock, except for a statement whose text is new. Their zero values are ready to use, and their methods are safe for
// concurrent use.
//
// A [Family] is a metric with its name and its current values. Package httpapi exports families to Prometheus.
package metric
