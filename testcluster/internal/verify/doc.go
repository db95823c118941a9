//go:build verify

// Package verify has the tests of `make verify`. They prove that the checkout keeps the promises of each release in release.All,
// with the real programs of these releases, and that all modules and build tags compile.
//
// The tests need bash, curl, git, a clone with the full history, and the modules of all releases. They measure no
// times: each wait ends with its condition, and fails only after minutes. All processes listen on loopback.
//
//   - TestAPI: apidiff finds no incompatible change of an exported name.
//   - TestCommandLine, TestEnvironment, TestKeys, TestRoutes: commands, flags, environment variables, DSN keys and
//     HTTP routes remain.
//   - TestDriver, TestShell: the old driver and the old rsqld work with new nodes.
//   - TestStores: a data directory opens whole: stopped, killed under load, and with its databases behind its log. So
//     do backups, dumps, archives, restore keys, logins, journals of migrations, and a directory with an outage.
//   - TestCases: the scripts in testdata/cases succeed and print the same as with the releases.
//   - TestReleasedTests: the client tests of the releases pass on the present code.
//   - TestToolchains: programs of two versions of Go share clusters, data directories and archives.
//   - TestStoppedByIndex: a cluster that a wrong index has stopped runs again.
//   - TestRollingUpgrade: three nodes are upgraded one by one under writes.
//   - TestSource, TestModulesAreTidy: all modules and build tags pass vet, staticcheck and go mod tidy -diff.
//
// With -short, the tests of clients, the command line, routes and the rolling upgrade use only the newest release. The
// API and the stores are also those of 0.1.0. TestAPI, TestSource and TestModulesAreTidy start no node.
// TestReleasedTests and TestToolchains run only without -short.
//
// The program of each release writes its stores during the test, and reads them to determine what the new program
// must find. The list of releases names the features of each, and the tests check with the old program that the
// stores have them.
package verify
