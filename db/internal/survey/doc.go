// Package survey judges the state of a whole cluster for `rsqld status`.
//
// Each member describes itself in a [Condition]. The node that a client has asked collects them in a [View], and adds what it knows
// about the cluster. [View.Judge] returns the [Survey] with its warnings, and [View.MayStop] decides whether the cluster keeps its
// majority without a member.
//
// The package has no state and does no I/O. The JSON of a Survey is the output of `rsqld status --json`, so fields may be added, but
// not changed.
package survey
