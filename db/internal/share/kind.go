package share

// Kind describes one of the pools of a node.
type Kind struct {
	// Name is the name in errors and in the manual.
	Name string
	// units names what the pool contains, and limit the option that sets its size, if there is one.
	units, limit string
	// share returns the minimum of each user and the reserve for a pool of a size.
	share func(size int64) (minimum, reserve int64)
}

// The pools of a node.
var (
	Readers = newKind("readers", "concurrent reads", "sql.max_readers", func(size int64) (int64, int64) { return 4, size })
	// Snapshots are the part of the readers that transactions may keep.
	Snapshots = newKind("snapshots", "readers for read-only transactions", "sql.max_readers",
		func(size int64) (int64, int64) { return 3, size })
	// Turns have no reserve, which would take the core of the applier. They last milliseconds, so their rotation is the share.
	Turns            = newKind("turns", "turns to compute", "", func(int64) (int64, int64) { return 0, 0 })
	Compilations     = newKind("compilations", "compilations", "", func(size int64) (int64, int64) { return 1, size })
	LongCompilations = newKind("long compilations", "compilations of long statements", "", func(int64) (int64, int64) { return 1, 2 })
	Trials           = newKind("trials", "dry runs of heavy requests", "",
		func(int64) (int64, int64) { return 1, 4 })
	Views = newKind("views", "views for concurrent transactions", "--memory",
		func(size int64) (int64, int64) { return 2, size / 4 })
	Writes = newKind("writes", "pending writes of database-scoped users", "",
		func(size int64) (int64, int64) { return 16, 16 * size })
	Feeds          = newKind("feeds", "change feeds", "--changes-clients", func(size int64) (int64, int64) { return 4, 16 * size })
	Exports        = newKind("exports", "backups and dumps", "", func(size int64) (int64, int64) { return 1, size })
	Sessions       = newKind("sessions", "sessions", "limit sessions", func(size int64) (int64, int64) { return 16, size / 8 })
	TemporarySpace = newKind("temporary space", "bytes of temporary files", "--temp-max-bytes",
		func(size int64) (int64, int64) { return size / 16, size / 4 })
)

// Kinds contains all pools. Tests compare it with the manual, and use up each of them.
var Kinds []*Kind

func newKind(name, units, limit string, share func(size int64) (minimum, reserve int64)) *Kind {
	kind := &Kind{name, units, limit, share}
	Kinds = append(Kinds, kind)
	return kind
}
