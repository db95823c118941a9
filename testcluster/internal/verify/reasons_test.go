//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"db/httpapi/hrana", "Options.ProxyMemory", "the sessions of a proxy repeat their transactions"},
	{"db/httpapi/rqlite", "Options.IsProxy", "the client of a proxy has no other node to try"},
	{"transport/client", "Meter", "a proxy bounds the memory of the rows that it receives"},
	{"transport/identity", "UserToken.Complete", "a proxy must recognize the nodes for a client that sends only a secret"},
	{"db/changes", "Config.Disk Log.ReleaseOldest Log.Size", "the feed gives space back on a full disk"},
	{"raft/replica", "ErrSnapshotObsolete Replica.ExtraLogBytes", "snapshots and the log give space back"},
	{"transport/wire/joinpb", "JoinRequest.ChosenPort JoinRequest.GetChosenPort JoinAnswer.PortTaken JoinAnswer.GetPortTaken",
		"only the leader knows whether a stopped member has a port"},
	{"db/sqlite", "Fuse Options.Fuse Conn.BypassCache", "only the binding sees the syncs and descriptors of SQLite"},
	{"db/sqlite", "AnyTree Stmt.Traversed", "only the binding sees whether a program depends on the order of rows"},
	{"transport/wire/sqlpb", "Begin.OrderIds Begin.GetOrderIds", "only a relay knows why a transaction is concurrent"},
	{"db/engine", "Config.Fuse", "a failed sync ends the writes to the log and to all databases"},
	{"db/sqlite", "Options.LikeSpoilsCounters Options.Basic Options.ScannedSeries", "the execution version selects them"},
	{"db/sqlite", "Extended Opcodes Table.Extended Library.Extended", "a previous SQLite is in another module"},
	{"db/sqlite", "Effects Conn.Watch Options.WatchInexact", "only the binding sees changed rows and called functions"},
	{"db/sqlite", "Platform Mathematics Options.Mathematics Library.Arithmetic", "commands compute like their cluster"},
	{"db/engine", "Result.Effects Config.AnyPlatform RestoreOptions.PrepareWith", "restores run on any platform"},
	{"db/sqlite", "Stmt.RowBytes", "a read chooses its buffer before it packs a row"},
	{"transport/wire", "GrowBuffer ReleaseBuffer", "the engine, sessions and connections share their large buffers"},
	{"testcluster/machine", "NeedsUnix", "the tests of all folders skip alike"},
	{"db/watch", "Hidden", "the transport marks records that the console must not show"},
	{"db/archive", "ErrPlatform", "the command names another remedy for it"},
	{"db/archive/archivepb", "Origin.Platform Origin.GetPlatform", "amd64 and arm64 have one fingerprint"},
	{"transport", "Config.OnlyJoins", "a node that waits for its cluster must not look like a member of another one"},
	{"transport/identity", "Authority.NewRenewingCredential", "a shell outlasts the certificate of a key holder"},
}
