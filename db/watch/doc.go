// Package watch, which is for rsqld's own use, collects the live state of a cluster for the web console.
//
// Each node describes itself by a [Report], and its log by the sentences of a [Journal]. A [Hub] follows the reports of all
// members while a page is open, and keeps them for historyTime. It sends at most ten [Frame]s per second. While no page is
// open, a Hub has no goroutines and asks no node.
//
// A [Tracer] notes when a node has received, stored and applied its newest log entries. It does so only while a page is open.
// [Hub.Path] combines the times of all nodes to the path of one write.
//
// The package does not know how nodes reach each other: package db gives each Hub a [Source].
package watch
