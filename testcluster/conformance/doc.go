// Command conformance runs public SQL tests on rsqld and on plain SQLite, and compares what they answer:
//
//	go run ./testcluster/conformance -dir DIR
//
// The tests are the files below a directory, in two formats: those of SQLite's sqllogictest (*.test), and those of the
// Turso project's sqlite/conformance (*.sqltest). The driver of rsqld sends each statement to a cluster of one node,
// and the driver of modernc.org/sqlite executes it in this process. Columns, rows, error messages and error codes must
// be equal. The results in the files are ignored, because they are written for other versions. A test that creates
// temporary objects is one transaction on both sides, because rsqld drops them at its end. A part of the tests is
// repeated on three nodes, which are restarted in turn.
//
// A test ends at its first difference. docs/sql.md documents some differences; they are counted by class, see
// explanations. Any other difference fails the program. All of them are written to a file.
package main
