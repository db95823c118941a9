// Package survey judges the health of a cluster, for `rsqld status`, the web console and the metric behind the alerts.
//
// [Checks] lists the health checks. Each member runs those that concern only itself, and describes itself in a
// control.Condition. The node that a client has asked collects them in a [View], and adds what it knows about the
// cluster. [View.Judge] returns the survey with its warnings, and [View.MayStop] decides whether the cluster keeps its
// majority without a member.
//
// The package does no I/O.
package survey
