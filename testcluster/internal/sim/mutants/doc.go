//go:build mutants

// Command mutants tests the simulators. It inserts the errors of testdata/mutants into the source, compiles the
// simulators, and runs one until it detects an error. `make mutants` runs the command in the module's root directory.
//
// # Format
//
// A mutant is a text file with edits of the source, see [sim.Mutant]:
//
//	bug: a driver uses the number of a script again
//	caught by: an acknowledged write is not there
//	test: TestCutAfterEveryFrame
//
//	-- db/driver/request.go --
//	whole lines that occur once in the file
//	-- becomes --
//	the lines that replace them
//
// Without the line "test", the error belongs to the consensus core: the simulator of package sim runs from seed 1 until
// it detects the error or has run all seeds. A line "seed" names the seed that must detect it. If that seed no longer
// does, the command searches for another one and fails. With the line "test", the error is above the core or too rare
// for the seeds, and the given test must fail. Flags may follow its name, as in "TestWhole -seeds=20".
// `go run -tags mutants ./testcluster/internal/sim/mutants -run NAME` runs one mutant.
//
// An edit with the heading "-- given FILE --" injects a fault that the test cannot cause. The test must pass with the given
// edits alone.
//
// # Results
//
// A mutant is killed if an invariant is violated, a history is wrong, or a cluster does not recover. A panic of the
// code under test does not count, because an assertion of that code has detected the error and not the simulator. A
// mutant that does not compile is invalid and ends the run.
package main
