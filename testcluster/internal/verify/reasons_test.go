//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the list.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"db/sqlite", "Conn.ExecWithout", "the engine needs it, and only the binding may reach into SQLite"},
	{"db/sqlite", "Conn.SaveRowEstimate Stmt.Trees", "the engine needs it, and only the binding may reach into SQLite"},
	{"db/sqlite", `Conn.IsolateRuns Conn.ForgetViews Conn.InNestedUserSQL Stmt.NestsUserSQL Stmt.ShortenTexts
		Conn.ReferencesRTree Conn.PrepareVisibleWith VisibleOptions Stmt.RecountOperations`,
		"the writer needs them, and only the binding may reach into SQLite"},
	{"db/command/commandpb", `Verdict Command_Verdict Command.GetVerdict Failure Command_Failure Command.GetFailure
		StoredDatabase.Doubtful StoredDatabase.GetDoubtful`, "generated for two commands and the stored position"},
	{"db/engine", `DoubtError.Case OutageError.Entry Set.CheckWaiting Set.Doubts Set.Missed
		Set.Postpone Set.Verdicts Set.Waiting`,
		"the node judges the entries that the engine cannot execute"},
	{"db/engine", "Set.ChainsAt Set.Condemn Set.Hashes Set.NewestVerification Set.UseKeeper Set.VerificationBegun",
		"the node compares and heals each database by itself"},
	{"db/engine", "Set.CheckFiles", "the node looks for deleted files"},
	{"transport", "Limits.Connections", "the node fits its connections into the limit for open files"},
	{"db/engine", "Config.MaxLocked Engine.AdmitTransaction", "transactions must not take all descriptors"},
	{"raft/wal", "WAL.Missing", "the node looks for deleted files"},
	{"db/datadir", "OpenToRead", "package offline inspects read-only disks"},
	{"db/userfile", "Lines.NextSQL ReadScript", "all readers of scripts in the shell keep the line ends of values"},
	{"transport/identity", "FormerClusters", "a node tells clients which clusters it replaces"},
	{"transport/wire/sqlpb", "Welcome.FormerClusters Welcome.GetFormerClusters", "generated"},
	{"db/engine", "Config.ApplyFault", "the tests of the node let each step of an entry fail"},
	{"db/engine", "RecalledError.Is", "errors.Is calls it"},
	{"db/sqlite", "Conn.SeedChaCha8 Conn.AnswerPragmas Change.IsDirect Stmt.UsesDatabase",
		"the engine needs them, and only the binding may reach into SQLite"},
	{"db/command/commandpb", `Script.KeyLow Script.KeyHigh Script.GetKeyLow Script.GetKeyHigh Transaction.KeyLow
		Transaction.KeyHigh Transaction.GetKeyLow Transaction.GetKeyHigh`, "generated for the key of random numbers"},
	{"transport/wire/sqlpb", "SessionValues.DeferForeignKeys SessionValues.GetDeferForeignKeys", "generated"},
	{"transport/wire/sqlpb", "SessionValues.Switches SessionValues.GetSwitches", "generated"},
	{"db/sqlite", "Switches RecursionOn RecursionOff LikeBlobs NoLocalTime RequestedKeys Conn.Switches Conn.SetSwitches",
		"sessions choose them, and only the binding may reach into SQLite"},
	{"db/engine", "SessionValues.Switches Piece.Switches Piece.KeySwitches", "the node keeps the switches of a session"},
	{"db/standin", `Traits Name.Traits Name.Ignore Name.ReadOnly TurnsOn Version ParseVersion Required NumberedArguments
		StringLayout ParseTimeString IsTimeType ValueRows CodedError CodeDescriptions`,
		"the stand-ins have the import paths of other modules, and cannot use internal packages"},
	{"db/engine", "StepOptions.Key SessionValues.DeferForeignKeys Piece.UsesDatabase",
		"the node draws the key of a transaction, and ends a deferral with the next read"},
	{"db/archive", "Config.Member Member Healing Status.Writer ErrConflict Uploader.Record Uploader.Snapshot",
		"the node keeps other histories out of its archive, and repairs it after a healing"},
	{"db/archive", "ErrSuspect Restorer.Suspect History.Suspects", "the commands name what a diverged node has stored"},
	{"db/archive/archivepb", "Chain Fingerprint Healing Writer Log.Chains Log.GetChains Snapshot.Node Snapshot.GetNode",
		"generated"},
	{"db/engine", "Set.Chains Set.ContentHash", "a restore from the archive judges each database alone"},
	{"transport/client", "Remember Worked", "a login keeps the addresses of its nodes"},
	{"db/sqlite", "Conn.Scanned", "top shows it, and only the binding may reach into SQLite"},
	{"db/engine", "QueryDone.Scanned Result.Scanned", "top shows the scanned rows"},
	{"db/metric", "Use.Scanned Total.Scanned Statements.Recent", "top shows the scanned rows, and a recent interval"},
	{"db/command/commandpb", "Reservation Script.Reservations Script.GetReservations", "generated for reserved ids"},
	{"db/command/commandpb", "Rehearsed Command.Rehearsed Command.GetRehearsed", "generated for long writes"},
	{"db/engine", "Engine.Rehearsals Engine.CurrentSteps Job.Brief Set.Halt Set.WritersProgress Work.Late",
		"the node runs, shows and interrupts long writes"},
	{"raft/wal", "IsFull", "the log and the databases must recognize the same errors of each system"},
	{"raft/replica", "ErrNeedsLeader", "a node that waits for a verdict must be able to append it"},
	{"raft/replica", "Proposal.Enough", "only the caller knows how many commands can follow a patient one"},
}
