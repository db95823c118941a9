package engine

import (
	"fmt"

	"github.com/rsqld/rsqld/db/sqlite"
)

// ownStatements are the statements that the writer executes for each entry and each batch. They are prepared once for
// each connection. SQLite recompiles them itself when the schema has changed.
type ownStatements struct {
	begin, commit      *sqlite.Stmt // around a batch
	savepoint, release *sqlite.Stmt // around an entry
	undo               *sqlite.Stmt // rolls back to the savepoint
	meta               metaStatement
	session            sessionStatements
	recent             recentResults
}

func (o *ownStatements) prepare(conn *sqlite.Conn) error {
	for _, own := range []struct {
		stmt **sqlite.Stmt
		sql  string
	}{
		{&o.begin, "BEGIN IMMEDIATE"},
		{&o.commit, "COMMIT"},
		{&o.savepoint, "SAVEPOINT _rsqld_entry"},
		{&o.undo, "ROLLBACK TO _rsqld_entry"},
		{&o.release, "RELEASE _rsqld_entry"},
		{&o.meta.stmt, `UPDATE _rsqld_meta SET applied_index = ?, applied_term = ?, entry_time = ?, configuration_index = ?,
			chain = ?, clock = ?, age = ?, cluster = ?, configuration = ? WHERE id = 1`},
		{&o.session.find, findSession},
		{&o.session.store, `INSERT INTO _rsqld_sessions VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
			ON CONFLICT (id) DO UPDATE SET seq = ?2, part = ?3, digest = ?4, entry = ?5, age = ?6, result = ?7`},
		{&o.recent.find, findResults},
		{&o.recent.store, "UPDATE _rsqld_results SET results = ? WHERE id = ?"},
		{&o.session.sweep, "DELETE FROM _rsqld_sessions WHERE age < ?"},
	} {
		var err error
		if *own.stmt, err = conn.Internal(own.sql); err != nil {
			return fmt.Errorf("preparing %q: %w", own.sql, err)
		}
	}
	return nil
}

// once executes a statement without rows and resets it.
func once(stmt *sqlite.Stmt) error {
	if _, err := stmt.Step(); err != nil {
		// Reset returns the same error again.
		_ = stmt.Reset()
		return err
	}
	return stmt.Reset()
}

// metaStatement updates the row of _rsqld_meta.
type metaStatement struct {
	stmt *sqlite.Stmt
	// configuration is the reused buffer for the encoded configuration.
	configuration []byte
}

// store writes the values that change with each batch.
func (m *metaStatement) store(s *state) (err error) {
	m.configuration = m.configuration[:0]
	if s.base.ConfigurationIndex != 0 {
		if m.configuration, err = s.base.Configuration.AppendBinary(m.configuration); err != nil {
			return fmt.Errorf("encoding the configuration: %w", err)
		}
	}
	for i, v := range [...]int64{
		int64(s.base.Applied.Index), int64(s.base.Applied.Term), s.time, int64(s.base.ConfigurationIndex), int64(s.chain.Hash), s.clock, s.age,
	} {
		if err := m.stmt.BindInt64(i+1, v); err != nil {
			return err
		}
	}
	if err := m.stmt.BindBlob(8, s.cluster[:]); err != nil {
		return err
	}
	if err := m.stmt.BindBlob(9, m.configuration); err != nil {
		return err
	}
	return once(m.stmt)
}
