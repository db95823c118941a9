package engine

import (
	"fmt"
	"time"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// Member is a node that a token admitted and that was not removed.
type Member struct {
	ID      raft.ID
	Name    string
	Address string // host:port
	// Learner reports that the node is a permanent learner.
	Learner   bool
	PublicKey []byte // PKIX DER
	// Voted is the index of the newest configuration in which the node became, remained or ceased to be a voter. It is
	// 0 if the node was never a voter.
	Voted raft.Index
}

// state is the committed state of the internal tables. It does not change after it was published, so that all
// goroutines may read it during Apply. States share lists and maps, which are therefore replaced and never modified.
type state struct {
	base    raft.Base
	cluster [16]byte
	format  int64
	// entries is the number of entries that the file has applied. It equals the applied index until the cluster has named databases.
	entries uint64
	times
	// timeSet is the index of the newest SetTime. It is stored only with a catalog.
	timeSet   raft.Index
	chain     Chain
	execution execution
	// catalog is nil unless the file has one. That of a named database is empty.
	catalog *catalog
	// maxSize is the maximum size of this database in bytes, or 0.
	maxSize int64
	// content is measured only if it is limited.
	content content
	// limits contains the parsed values of the settings that apply in this database.
	limits settings
	// settings contains those of the cluster, and databaseSettings those of single databases. Only default has the latter.
	settings, databaseSettings map[string]string
	// epoch is the epoch of the newest Recover, or empty.
	epoch   string
	members []Member // sorted by ID
	// keys contains the public keys of all nodes that ever joined.
	keys        map[raft.ID][]byte
	authorities []Authority // newest first
	tokens      map[[8]byte]Token
	users       *Users
	upload      Upload
	// unsettled reports that the open transaction has changed the settings. They take effect after its commit.
	unsettled bool
	// schemaVersion is SQLite's schema cookie, which every change of the schema changes.
	schemaVersion int64
	// plainSchema reports whether the schema has neither triggers nor virtual tables.
	plainSchema bool
}

// loadState reads the whole state from the database.
func loadState(conn *sqlite.Conn) (*state, error) {
	s := new(state)
	for _, load := range []func(*sqlite.Conn) error{s.loadMeta, s.loadSchema, s.loadSettings, s.loadMembers, s.loadAuthorities, s.loadTokens, s.loadUsers, s.loadUpload, s.loadCatalog} {
		if err := load(conn); err != nil {
			return nil, fmt.Errorf("reading the internal tables: %w", err)
		}
	}
	return s, nil
}

// FormatError reports that the internal tables of a database have another format than FormatVersion and CatalogFormat.
type FormatError struct{ Format int64 }

func (e *FormatError) Error() string {
	way := "start a newer rsqld"
	if e.Format < FormatVersion {
		way = "`rsqld migrate` converts that of the first release; for any other, run `rsqld backup` with the version that wrote it, " +
			"and `rsqld restore` in a new cluster"
	}
	return fmt.Sprintf("the database has format %d, and this program reads format %d and %d: %s", e.Format, FormatVersion, CatalogFormat, way)
}

func (s *state) loadMeta(conn *sqlite.Conn) (err error) {
	// Other formats have other columns.
	if s.format, err = queryInt(conn, "SELECT format FROM _rsqld_meta"); err != nil {
		return err
	} else if s.format != FormatVersion && !s.hasCatalog() {
		return &FormatError{s.format}
	}
	const sql = `SELECT cluster, applied_index, applied_term, entry_time, configuration_index, configuration, chain, clock, age, execution, fingerprint
		FROM _rsqld_meta`
	rows := 0
	err = queryInternal(conn, sql, func(stmt *sqlite.Stmt) error {
		rows++
		copy(s.cluster[:], stmt.ColumnRaw(0))
		s.base.Applied = raft.EntryID{Index: raft.Index(stmt.ColumnInt64(1)), Term: raft.Term(stmt.ColumnInt64(2))}
		s.time, s.clock, s.age = stmt.ColumnInt64(3), stmt.ColumnInt64(7), stmt.ColumnInt64(8)
		s.chain = Chain{s.base.Applied.Index, uint64(stmt.ColumnInt64(6))}
		s.entries = uint64(s.base.Applied.Index)
		s.execution.version = uint32(stmt.ColumnInt64(9))
		copy(s.execution.fingerprint[:], stmt.ColumnRaw(10))
		s.base.ConfigurationIndex = raft.Index(stmt.ColumnInt64(4))
		if s.base.ConfigurationIndex == 0 {
			return nil
		}
		var err error
		s.base.Configuration, err = raft.DecodeConfiguration(stmt.ColumnBytes(5, nil))
		return err
	})
	if err == nil && rows != 1 {
		return fmt.Errorf("table _rsqld_meta has %d rows instead of 1", rows)
	}
	return err
}

func (s *state) loadSchema(conn *sqlite.Conn) (err error) {
	if s.schemaVersion, err = conn.SchemaVersion(); err != nil {
		return err
	}
	others, err := queryInt(conn, "SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'trigger' OR type = 'table' AND rootpage = 0)")
	s.plainSchema = others == 0
	return err
}

func (s *state) loadSettings(conn *sqlite.Conn) error {
	stored := make(map[string]string)
	err := queryInternal(conn, "SELECT name, value FROM _rsqld_settings", func(stmt *sqlite.Stmt) error {
		stored[stmt.ColumnText(0)] = stmt.ColumnText(1)
		return nil
	})
	if err != nil {
		return err
	}
	s.epoch = stored[epochRow]
	delete(stored, epochRow)
	stored, s.databaseSettings = splitSettings(stored)
	s.settings = withDefaults(stored)
	for name, r := range settingRules {
		if !r.in(s.execution.version) {
			delete(s.settings, name)
		}
	}
	s.limits, err = parseSettings(stored)
	s.limits.version = s.execution.version
	return err
}

func (s *state) loadMembers(conn *sqlite.Conn) error {
	s.members, s.keys = nil, make(map[raft.ID][]byte)
	const sql = "SELECT id, name, address, learner, public_key, voted, removed FROM _rsqld_members ORDER BY id"
	return queryInternal(conn, sql, func(stmt *sqlite.Stmt) error {
		m := Member{
			ID: raft.ID(stmt.ColumnInt64(0)), Name: stmt.ColumnText(1), Address: stmt.ColumnText(2),
			Learner: stmt.ColumnInt64(3) != 0, PublicKey: stmt.ColumnBytes(4, nil), Voted: raft.Index(stmt.ColumnInt64(5)),
		}
		s.keys[m.ID] = m.PublicKey
		if removed := stmt.ColumnInt64(6) != 0; !removed {
			s.members = append(s.members, m)
		}
		return nil
	})
}

// Each entry contains the clock of the leader that proposed it. Three times are derived from it, equally on all
// replicas:
//
//   - The cluster time is the time in SQL. It is the maximum of all clocks so far, so that it does not decrease when
//     the next leader has a slower clock. After a clock that was far ahead, it does not advance until other clocks
//     reach it. SetTime sets it to the clock of its own entry.
//   - Join tokens expire by the clock of the entry that uses them, so that a wrong clock does not invalidate them
//     permanently. Users and their tokens expire by the clock of the node that receives the request.
//   - Sessions expire by the age of the cluster, which is not a time of day. It must be known whether a write was
//     executed, regardless of wrong clocks and of SetTime.

// maxGap is the maximum by which a gap between two entries increases the age. It limits by how much a clock that jumps
// ahead ages the sessions, and how much sessions age while there are no entries.
const maxGap = time.Minute

// times contains the cluster time and the leader's clock in the newest entry, both in Unix nanoseconds, and the age of the cluster
// in nanoseconds. Only SetTime decreases time. age never decreases.
type times struct{ time, clock, age int64 }

// pass updates the times for an entry with the given clock.
func (t *times) pass(clock int64) {
	if t.clock != 0 && clock > t.clock {
		t.age += min(clock-t.clock, int64(maxGap))
	}
	t.clock, t.time = clock, max(t.time, clock)
}

// passEntry is pass for a command. The entries of other databases have aged the cluster too.
func (t *times) passEntry(entry decodedEntry) {
	t.pass(entry.command.Time)
	t.age = max(t.age, entry.age)
}

// setTime sets the cluster time to the entry's clock. If an expiration time was set by a clock that was ahead of it,
// the lifetime starts again now.
func (w *writer) setTime(index raft.Index) error {
	if w.state.cluster == [16]byte{} {
		return ErrNotBootstrapped
	}
	w.state.time, w.state.timeSet = w.state.clock, index
	for _, table := range []string{"_rsqld_tokens", "_rsqld_users", "_rsqld_user_tokens"} {
		sql := "UPDATE " + table + " SET expires = iif(expires = 0, 0, expires - made + ?1), made = ?1 WHERE made > ?1"
		if err := execInternal(w.conn, sql, w.state.clock); err != nil {
			return fmt.Errorf("correcting the times of %s: %w", table, err)
		}
	}
	return execInternal(w.conn, "UPDATE _rsqld_tokens SET created = ?1 WHERE created > ?1", w.state.clock)
}
