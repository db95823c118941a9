// Command suites runs the unmodified test suites of well-known tools against a cluster whose leadership is transferred
// every second. Each suite is a separate module in a directory beside this file, so that the program does not depend on
// the tools:
//
//	go run ./testcluster/suites [NAME …]
//
// A suite gets the data source name of the cluster in the environment variable RSQLD_DSN. One that imports a driver for
// SQLite gets its stand-in from db/standin, by a line in its go.mod. If it chooses its own files, each of them gets a
// cluster through RSQLD_FILES_COMMAND. The package absent replaces modules that a suite does not need.
//
// The file expected.txt beside each go.mod contains the tests that are expected to fail, one per line, each followed by
// the reason: a rule of the SQL policy or a guarantee. The suite fails if another test fails or an expected failure
// passes. The program prints a summary line at the end.
package main
