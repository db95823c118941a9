// Pick runs those tests of a package that belong to one stage of CI. The flags -run and -skip of go test cannot do
// this, because they apply to all packages, and tests of different packages have equal names.
//
// Usage:
//
//	go test -exec 'pick KIND' PACKAGES
//
// The kinds are:
//
//	long    the tests that -short skips or shortens: those that reach a call of testing.Short
//	seeded  the tests that reach the flag -seed
//	fast    all tests but those in slow.txt
//
// The first two kinds follow from the source of the package, so a new test needs no entry in a list. Pick does not
// follow calls into other packages, and ignores files with build tags.
package main
