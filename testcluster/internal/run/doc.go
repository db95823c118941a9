// Run does for the Makefile what a plain command cannot. It works in the root of the checkout, needs no git, and
// imports only the standard library, so it starts before SQLite is compiled.
//
// Usage:
//
//	run test --target=NAME [OPTION]... [BUILD AND TEST FLAG]... PACKAGE... [FLAG OF THE TESTS]...
//	run fmt               fail if gofmt would change a file
//	run vet PACKAGE...    run go vet
//	run tidy              run go mod tidy in every module
//	run need PROGRAM...   fail if a program is missing
//	run notices DIR       print the licences of all code in the program of a directory
//	run help MAKEFILE     list the targets that follow a comment with two number signs
//
// # Tests
//
// The job test runs go test for a target of the Makefile. Arguments with two dashes are its own options, which
// `run test --help` lists. The others are those of go test, and a package is "." or begins with "./". All targets
// therefore behave alike:
//
//   - The environment variable PKG replaces the packages, and RUN selects a test.
//   - gotestsum prints a line for each package, then the output of the failed tests, and a count. With -v, it also
//     shows all that the tests print, as it comes. Otherwise a line counts the finished tests every ten seconds.
//   - bin/NAME.json receives the events of go test -json, and bin/repeat a command for each failure.
//   - The job fails if a test fails, or if none has passed. It retries nothing.
//   - Every test runs, unless --cached lets go test skip the packages that are unchanged since they passed, or
//     --quick skips the tests in omitted.txt.
//   - The temporary files of the tests are removed at the end, also after Ctrl-C.
//
// # Kinds of tests
//
// The option --pick selects the tests of one stage of CI. The flags -run and -skip cannot do this, because they apply
// to all packages, and tests of different packages have equal names. So go test starts each test program through the
// internal job launch, which adds the flag for that package. The kinds are:
//
//	long     the tests that -short skips or shortens: those that reach a call of testing.Short
//	skipped  the tests that -short skips by the call long(t)
//	seeded   the tests that reach the flag -seed
//	fast     all tests but those in slow.txt
//
// The first three kinds follow from the source of the package, so a new test needs no entry in a list. The analysis does
// not follow calls into other packages, and ignores files with build tags.
package main
