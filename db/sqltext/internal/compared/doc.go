// Package compared has the tests that compare package sqltext with SQLite.
//
// They are apart from that package because the driver imports it, and `go mod tidy` downloads what the tests of an imported package need.
package compared
