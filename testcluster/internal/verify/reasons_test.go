//go:build verify

package verify

// reason says why some names are exported that the newest release lacks, although their package is not for users. A
// member has the form Type.Member, and a dot is the package itself. A new release empties the lists.
type reason struct{ pkg, names, why string }

var reasons = []reason{
	{"db/httpapi/rqlite", "Options.Selection", "package httpapi says how a request has selected its database"},
	{"db/archive", "Uploader.Secure", "package db completes the archive before a leader stops"},
	{"db/archive", "Status.LastGap", "rsqld status reports an archive that was emptied"},
	{"db/archive", "Restorer.Database", "the shell restores one database although another is damaged"},
	{"db/command/commandpb", "ResetDatabase Command_ResetDatabase Command.GetResetDatabase", "generated for a command"},
	{"db/command/commandpb", "StoredDatabase.Skipped StoredDatabase.GetSkipped", "generated for the stored position"},
	{"db/command/commandpb", `FinishDatabase Command_FinishDatabase Command.GetFinishDatabase CreateDatabase.Unfinished
		CreateDatabase.GetUnfinished SetPredecessors Command_SetPredecessors Command.GetSetPredecessors`, "generated for commands"},
	{"db/archive/archivepb", "RestoreKey", "generated for an object"},
	{"db/archive", "Config.RestoreKey ReadRestoreKey", "the node stores restore keys, and the shell reads them"},
	{"db/restore", "Inventory Database User Token TakeInventory", "the node and the shell exchange the inventory of a cluster"},
	{"transport/identity", "Authority.NewRestoreKey CheckPredecessors Endorse Identity.Predecessors MaxPredecessors",
		"the node and the shell keep the tokens of a former cluster valid"},
	{"db/datadir", "Dir.Addresses Dir.SaveAddresses Quarantine.Content", "the node stores them in its directory"},
	{"db/datadir", "LockFile", "the shell locks the journal of a migration"},
	{"db/httpapi/hrana", "Drain Options.Refresh", "package httpapi stops and configures the handler"},
	{"db/memory", "Budget.Capacity Budget.Room Budget.SetReclaim", "the engine fits its caches into the budget"},
	{"db/offline", "Choice.Damaged Choice.Donors Copy.Damaged", "the shell reports damaged databases of stopped nodes"},
	{"db/sqlite", `Conn.DeferForeignKeys Conn.SetDeferForeignKeys Conn.LimitFactoring Conn.Registers Conn.Savepoints
		Library.ReleasePages Options.Waiting RowEstimate RowEstimateOf Stmt.CheckCopiedVectors Stmt.ParamNames`,
		"the engine needs them, and only the binding may reach into SQLite"},
	{"db/standin", ".", "the stand-ins have the import paths of other modules, so they cannot import an internal package"},
	{"db/sqltext", "Verb", "the engine finds the verb behind a WITH, with the one scanner of SQL"},
	{"db/watch", "Report.Compared Report.Comparison", "fields of the JSON for the console"},
	{"shell/repl", "Options.RestoreName Shell.RestoreName", "package cli names the source of a restore"},
	{"shell/repl", "Options.Cluster Shell.Cluster", "package cli names the cluster in questions"},
	{"transport", "Config.Known Config.OnKnown KnownAddresses Endpoint.Unresolved",
		"the node stores and reports the addresses of its peers"},
	{"transport", "Config.SessionPool SessionPool Guest.Bind", "the node shares its sessions among users"},
	{"transport/internal/sqlconn", "Conn.Buffered", "a session answers two requests that have arrived together with one system call"},
	{"transport", "Config.Seed", "simulations must be repeatable"},
	{"transport/wire/sqlpb", `Begin.Exclusive Begin.GetExclusive Begin.LockTimeoutMs Begin.GetLockTimeoutMs Column.Inferred
		Column.GetInferred`, "generated for two messages"},
	{"transport/client", "IsLookup TCP WithTimeout", "db and shell cannot import transport/internal/names"},
}

var engineReasons = []reason{
	{"db/engine", `DoubtError IncomingCopy Log OutageError Config.ConfirmErrors Engine.DismissDamage
		Engine.RepairedBackup Set.Check Set.Confirm Set.CopyOf Set.DamageOf Set.DamagedDatabases Set.DismissDamage
		Set.DoubtAt Set.Load Set.Outage Set.OutageBegun Set.ReceiveCopy Set.Refute Set.Repair Set.RepairDefault
		Set.Retry Set.SetLost Set.UseLog DuplicateNamed`,
		"the node and the offline tools detect and repair the damage of one database"},
	{"db/engine", `Delay LongEntryTime OnlyDeletes Job.Queued Engine.Delay Engine.LongJobsAdvice Set.Confines
		Set.HasSeveral Set.LimitedSize`, "the node limits what one database takes from the others"},
	{"db/engine", `CheckSettingChanges ForeignKeysSetting ParseSize ParseSizeLimit SettingsInBytes SettingsOf
		Engine.DatabaseSettings`, "the shell and the APIs check, name and copy settings"},
	{"db/engine", "SettingVerifyInterval Engine.ScheduledVerification",
		"the node compares its content on a schedule"},
	{"db/engine", "Engine.Reads Engine.State Engine.Transactions",
		"through them, the node reaches new features of the engine without further names"},
	{"db/engine", "Database.IsUnfinished Users.Tokens", "the node copies databases, and takes the inventory of the cluster"},
	{"db/internal/engine/model", "Database.IsUnfinished", "the same method, where it is declared"},
	{"db/engine", "Column.Inferred", "a stand-in converts only the values of columns whose types SQLite declares"},
	{"db/engine", "RestoreOptions.Database", "a restore checks the file for its target"},
}
