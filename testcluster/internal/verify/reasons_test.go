//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"testcluster/history", "Transaction.Connection", "the writes of one connection must keep their order"},
	{"db/dump", "Unmatched", "a node warns of an empty selection before it sends the dump"},
	{"db/sqlite", "Reads Options.Reads", "only the binding sees a read that hangs"},
	{"db/sqlite", "Conn.SetUUIDTime Conn.NextUUIDTime Stmt.Filled Stmt.Searched Stmt.HasTriggers",
		"generated keys keep their order when a statement is repeated"},
	{"db/sqlite", "PageLog PrivateOptions Conn.PageLog Conn.BeginPrivate Conn.IsPrivate Conn.TrackPages " +
		"Conn.FetchedWritten Conn.FetchedAny Conn.CachedChanges Stmt.TrackOnlyLookups Conn.NoteReservedIDs " +
		"Conn.RenewAllowance Conn.SchemaObjects Private Extended.Private",
		"only the binding reaches the pager, on which the views of transactions rest"},
	{"db/command/commandpb", "Step.UuidTime Step.GetUuidTime", "all nodes store the UUID that the client has received"},
	{"db/sqltext", "Nesting.Outermost", "a stream token names the savepoint that ends its transaction"},
	{"transport/wire/sqlpb", "Error.Rollback Error.GetRollback RollbackReason RollbackReason_name RollbackReason_value " +
		"RollbackReason_ROLLBACK_REASON_UNSPECIFIED RollbackReason_ROLLBACK_REASON_CONFLICT " +
		"RollbackReason_ROLLBACK_REASON_PREEMPTED", "a proxy must tell a conflict from a loss without the message"},
}
