//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"db/sqlite", "Options.Unicode Options.LikeRanges Options.NoSeries Library.FingerprintWith",
		"the execution version selects them, and only the binding may reach into SQLite"},
	{"db/sqlite", "Options.NoStoredSearch Conn.TrustSearch SuspendedKeys NoLikeBlobs Defaults Conn.SetDefaults",
		"the execution version, the settings and the session select them"},
	{"db/command/commandpb", "FinishDatabase.Settings FinishDatabase.GetSettings", "a copy keeps its settings"},
	{"db/sqlite", "Footprint Conn.Footprint Conn.Extent", "only SQLite's pager knows the space of a running write"},
	{"db/engine", "Set.Owed Trial.Growth Engine.WasSlow", "they decide the path and the space of a write"},
	{"transport/wire/sqlpb", "Error.Seen Error.GetSeen", "a read must include what an error has shown"},
	{"db/engine", "CopySettings", "the program restores a database under another name"},
	{"db/sqlite", "DescribeBuild", "the engine names the build if its results differ from the stored ones"},
	{"db/engine", "Engine.VersionInUse", "the node needs the Unicode edition of its cluster"},
	{"shell/repl", "Options.Connect Options.Members Shell.Connect Shell.Members",
		"the program owns the connections that .connect changes"},
	{"transport", "Config.TakeSocket", "all kinds of connections share one budget of descriptors"},
	{"transport", "Endpoint.Identify Config.OnLaterEpoch",
		"the node decides who gets a vote, and whether a recovery has left it behind"},
	{"db/sqltext", "ParseUpsert", "upserts get reserved ids, and ParseInsert has promised to refuse them"},
	{"db/sqlite", "Freeze Frozen Scratch ErrReplaced", "only the binding sees the writes of checkpoints"},
	{"snapshot", "Of Content Image.HasFailed", "a snapshot reads the frozen databases instead of a copy"},
	{"transport/wire/sqlpb", "Begin.Adaptable Begin.GetAdaptable Done.Adapted Done.GetAdapted",
		"a client consents to sql.transactions=always-concurrent, and learns that it applies"},
	{"transport/wire/sqlpb", "Begin.Brief Begin.GetBrief", "the check of a lazy write must not wait for snapshots"},
	{"raft/replica", "Config.LogSizes", "the sizes of the log follow the data, the disk and the members"},
	{"db/engine", "Export Engine.Export Restorable.Content", "the program restores an archive without further copies"},
	{"db/archive", "Restorer.Size", "the program checks the disk before a restore"},
	{"db/archive", "Witness Config.Witness", "the node turns the losses of the archive into incidents"},
	{"db/datadir", "Dir.Archive Dir.SaveArchive", "a node and a recovery must know that the archive has existed"},
	{"db/datadir", "Dir.Check Dir.Guard Dir.HoldParts ErrReplaced",
		"a node writes only to the directory that it has locked"},
	{"db/engine", "Config.Guard", "a node writes only to the directory that it has locked"},
	{"db/changes", "Config.Guard", "a node writes only to the directory that it has locked"},
	{"testcluster/nodes", ".", "it has only tests"},
	{"db/archive/s3", "Options.Logger", "it warns of ignored settings"},
}
