//go:build verify

// Package verify has the tests of `make verify`. They prove that the programs of the previous release keep working, that
// the data of each release in release.All opens, and that all modules and build tags compile. They use the real programs
// of these releases.
//
// The tests need git, a clone with the full history, and the modules of all releases. They measure no
// times: each wait ends with its condition, and fails only after minutes. All processes listen on loopback.
//
// These tests use the previous release:
//
//   - TestCommandLine, TestEnvironment, TestKeys, TestRoutes: commands, flags, environment variables, DSN keys and
//     HTTP routes remain.
//   - TestDriver, TestShell, TestControl: the old driver and the old rsqld work with new nodes, and the new typed client
//     with old nodes.
//   - TestRollingUpgrade: three nodes are upgraded one by one under writes, go back, and are upgraded again.
//
// These also use earlier ones:
//
//   - TestStores: a data directory opens whole: stopped, killed under load, and with its databases behind its log. So
//     do backups, dumps, archives, restore keys, logins, journals of migrations, and a directory with an outage.
//   - TestStopAll, TestHeldBelowServedVersion: a killed cluster starts with the new program, and writes under no old rule.
//   - TestCommandAtOldNode: the new command changes no more rights than it names at a node that ignores its options.
//   - TestToolchains: the checkout continues the clusters, data directories and archives of programs of an older Go.
//   - TestStoppedByIndex: a cluster that a wrong index has stopped runs again.
//
// These start no node:
//
//   - TestDocumentedNames: the Go names that the manual shows exist.
//   - TestSource, TestModulesAreTidy: all modules and build tags pass vet, staticcheck and go mod tidy -diff.
//
// With -short, only the previous release and 0.1.0 are built, and TestToolchains does not run.
//
// The program of each release writes its stores during the test, and reads them to determine what the new program
// must find. The list of releases names the features of each, and the tests check with the old program that the
// stores have them.
package verify
