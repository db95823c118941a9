package system

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// metaStatement updates the row of _rsqld_meta.
type metaStatement struct {
	stmt *sqlite.Stmt
	// configuration is the reused buffer for the encoded configuration.
	configuration []byte
}

// store writes the values that change with each batch.
func (m *metaStatement) store(s *State) (err error) {
	m.configuration = m.configuration[:0]
	if s.Base.ConfigurationIndex != 0 {
		m.configuration, err = s.Base.Configuration.AppendBinary(m.configuration)
		if err != nil {
			return fmt.Errorf("encoding the configuration: %w", err)
		}
	}
	for i, v := range [...]int64{
		int64(s.Base.Applied.Index), int64(s.Base.Applied.Term), s.Time, int64(s.Base.ConfigurationIndex),
		int64(s.Chain.Hash), s.Clock, s.Age,
	} {
		if err := m.stmt.BindInt64(i+1, v); err != nil {
			return err
		}
	}
	if err := m.stmt.BindBlob(8, s.Cluster[:]); err != nil {
		return err
	}
	if err := m.stmt.BindBlob(9, m.configuration); err != nil {
		return err
	}
	return model.Once(m.stmt)
}

// PrepareStatements prepares the statements for each entry and each batch. SQLite recompiles them itself when the
// schema has changed.
func (t *Tables) PrepareStatements() error {
	for _, own := range []struct {
		stmt **sqlite.Stmt
		sql  string
	}{
		{&t.meta.stmt, `UPDATE _rsqld_meta SET applied_index = ?, applied_term = ?, entry_time = ?,
			configuration_index = ?, chain = ?, clock = ?, age = ?, cluster = ?, configuration = ? WHERE id = 1`},
		{&t.session.find, findSession},
		{&t.session.store, `INSERT INTO _rsqld_sessions VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
			ON CONFLICT (id) DO UPDATE SET seq = ?2, part = ?3, digest = ?4, entry = ?5, age = ?6, result = ?7`},
		{&t.recent.find, findResults},
		{&t.recent.store, "UPDATE _rsqld_results SET results = ? WHERE id = ?"},
		{&t.session.sweep, "DELETE FROM _rsqld_sessions WHERE age < ?"},
	} {
		var err error
		*own.stmt, err = t.Conn.Internal(own.sql)
		if err != nil {
			return fmt.Errorf("preparing %q: %w", own.sql, err)
		}
	}
	return nil
}
