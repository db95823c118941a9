//go:build verify

// Package verify has the tests of `make verify`. They prove that the checkout keeps the promises of each release in release.All,
// with the real programs of these releases, and that all modules and build tags compile.
//
// The tests need git, a clone with the full history, and the modules of all releases. They measure no times: each wait ends with
// its condition, and fails only after minutes. All processes listen on loopback.
package verify
