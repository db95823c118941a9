// Package release lists the released commits of rsqld, and builds their programs for tests.
//
// It needs git, a clone with the full history, and the modules of each release. Sources and programs are kept below
// bin/verify, and a file appears there only when it is complete, so several tests may use the directory at the same time.
// The package starts no node; package launch does.
package release
