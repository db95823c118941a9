//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"db/userfile", "Abs Joinable Misread", "a path means the same to the node and to the commands"},
	{"db/datadir", "Locate CheckUnique", "the node and the commands find what release 0.6.0 has stored behind a link"},
}
