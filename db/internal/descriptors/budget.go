package descriptors

const (
	// Enough is a limit of the process that lowers no limit of a node, and leaves room for raised ones.
	Enough = 1 << 20
	// Low is the limit below which a node keeps fewer databases open and runs fewer reads at once.
	Low = 4096

	// ownFiles are the default database, snapshots, the archive and the listeners.
	ownFiles = 64
	// leastSegments are those of a log of the default size.
	leastSegments = 64
	// readerFiles are those of a running read with its temporary files, and of an idle connection.
	readerFiles = 6
	// databaseFiles are those of the writer, the checkpointer, an idle reader and the change feed of a database, and
	// a margin for databases that are being closed.
	databaseFiles = 10
)

// Budget contains the most that a node can afford of each thing that needs descriptors.
type Budget struct {
	Readers, Databases int
	// Segments are the files of the log.
	Segments int
	// Arrivals are connections that have not authenticated.
	Arrivals int
	// Shared are the sockets of each [Kind] together. Connections with sessions, and those of HTTP clients, reach their
	// maximum only while the other kinds stay within their reserves.
	Shared, Connections, HTTP int
}

// Divide returns the Budget for a limit. Files get half of a low limit, and an eighth of a high one.
func Divide(limit int) Budget {
	files := min(limit/2, max(Low/2, limit/8))
	sockets := limit - files
	segments := leastSegments + max(0, files-Low/2)/4
	files -= ownFiles + segments
	b := Budget{
		Segments: segments,
		Readers:  max(4, files/3/readerFiles), Databases: max(4, files*2/3/databaseFiles),
		Arrivals: min(sockets/16, 256),
	}
	b.Shared = sockets - b.Arrivals
	b.Connections = b.Shared - b.reserve(HTTP) - b.reserve(Forward)
	b.HTTP = b.Shared - b.reserve(Session) - b.reserve(Admin) - b.reserve(Forward)
	return b
}

// reserve returns how many of the shared sockets only one kind may use.
func (b Budget) reserve(kind Kind) int {
	if kind == Admin {
		return min(16, b.Shared/8)
	}
	return b.Shared / 16
}
