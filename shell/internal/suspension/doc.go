// Package suspension ends a destructive command that was suspended, as by Ctrl-Z or on a machine that sleeps. Its
// operator may have given it up, and the cluster may have newer data by then.
//
// A command is watched from the consent of its operator on: from its start with --yes, and otherwise from the answer to
// its question. A wall clock that jumps ahead looks like a suspension. A command that waits for its input or for the
// cluster is not suspended, however long that takes.
package suspension
