//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"db/sqlite", "Conn.ClockReads", "a replay stores another time only if the write has read the clock"},
	{"db/sqlite", "Stmt.SearchedByTriggers", "a trigger can see a gap in the ids, but the check of a foreign key cannot"},
	{"db/sqlite", "Stmt.WrittenByTriggers", "a view can still read the tables that no trigger has written"},
	{"db/sqlite", "Overlay OverlayFile ErrOverlayFull NewOverlay OverlayOptions",
		"the word view is left to SQL and to concurrent transactions"},
	{"db/sqlite", "Change.HasIndex", "it tells whether REPLACE has made the deletion that it announces"},
	{"raft/replica", "Config.WatchesDisk Config.LacksSpace",
		"only the node knows the disks of the other voters, and who else needs the space of the log"},
}
