//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"shell/repl", "Restore.FromCluster", "only the subcommand knows that its file comes from an archive"},
}
