// Package report describes a node for operators: its status, its readiness, its metrics and the live state of the web console.
//
// It reads the other parts, and none of them depends on it.
package report
