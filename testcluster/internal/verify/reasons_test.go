//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"db/userfile", "Abs Joinable Misread", "a path means the same to the node and to the commands"},
	{"db/datadir", "Locate CheckUnique", "the node and the commands find what release 0.6.0 has stored behind a link"},
	{"db/sqlite", "Options.TypedSeries", "the execution version selects it"},
	{"db/sqlite", "Planner Extended.Planner", "a previous SQLite is in another module"},
	{"db/sqlite", "Stmt.WatchPages Conn.ForgetPages PageReads DirtyPages", "only this package sees the pages of a read"},
	{"db/engine", "DescribeSettings SettingHelp", "the help of the commands cannot import db/internal"},
	{"shell/repl", "Operation Shell.Perform Call Backup Dump Restore Database Top Rotation Token User",
		"a subcommand fills the same options as its dot command"},
	{"db/sqlite", "Options.NoUUIDs", "the execution version selects it"},
	{"db/memory", "Overdraft", "the holder of a lock must not wait for the memory of its waiters"},
	{"transport", "Guest.SetHoldsLock", "the holder of a lock must not wait for the memory of its waiters"},
	{"db/httpapi/hrana", "Options.NoteLock", "the holder of a lock must not wait for the memory of its waiters"},
	{"transport/wire/sqlpb", "Done.LockTerm Done.GetLockTerm", "the driver learns the kind of a plain BEGIN"},
	{"transport/wire/sqlpb", "Begin.OnlyTerm Begin.GetOnlyTerm Execute.OnlyTerm Execute.GetOnlyTerm " +
		"Error.Term Error.GetTerm", "writers do not overtake a replay at the next leader"},
	{"raft", "AppendAck.Last Heartbeat.Foreign Heartbeat.Alone HeartbeatAck.Last HeartbeatAck.Diverged",
		"a term can be used twice"},
	{"transport/wire/peerpb", "AppendAck.Last AppendAck.GetLast Heartbeat.Foreign Heartbeat.GetForeign " +
		"Heartbeat.Alone Heartbeat.GetAlone " +
		"HeartbeatAck.Last HeartbeatAck.GetLast HeartbeatAck.Diverged HeartbeatAck.GetDiverged", "they encode raft's"},
	{"raft/wal", "WAL.Rotate", "the node compacts its log after a downgrade"},
	{"raft/replica", "Replica.Expire", "the node compacts its log after a downgrade"},
	{"db/sqlite", "Options.LocksOut Conn.IsLogEmptied", "only this package has the descriptors of the files"},
	{"db/datadir", "Quarantine.Abandoned", "the file of a quarantine stores its cause"},
	{"db/offline", "Copy.LacksLog Choice.LacksLog", "the command recover prints it"},
	{"db/sqltext", "ParseHead Head", "the shell shares this parser with the node, and cannot import db/internal"},
	{"transport", "Endpoint.Silence", "only the transport sees whether any packet of a member arrives"},
	{"testcluster/machine", "DependOnSource", "the tests of all folders run the go command"},
}
