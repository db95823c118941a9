// Package nodetest has the tests of the driver that need a real node.
//
// They are apart from the driver because `go mod tidy` downloads what the tests of an imported package need, which would include SQLite.
package nodetest
