package migrate

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// writeDatabase creates the directory of an engine from the database rows and the state. The internal tables are taken from a new
// cluster with the same id, settings and authority, so that this package needs no copy of their schema.
func writeDatabase(dir, rows string, s *state, id *identity.Identity) error {
	file, err := newCluster(dir, s, id)
	if err != nil {
		return err
	}
	template, err := sqlite.Open(file, sqlite.Options{})
	if err != nil {
		return err
	}
	x, err := openExecutor(rows)
	if err != nil {
		return errors.Join(err, template.Close())
	}
	err = replaceTables(x.conn, template, s)
	if err = errors.Join(err, x.close(), template.Close()); err != nil {
		return err
	}
	return os.Rename(rows, file)
}

// newCluster creates the database of a cluster that has executed only its first command, and returns its path.
func newCluster(dir string, s *state, id *identity.Identity) (file string, err error) {
	e, err := engine.Open(engine.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, e.Close()) }()
	data, err := command.Encode(&commandpb.Command{Version: command.FirstVersion, Time: s.time, Body: &commandpb.Command_Bootstrap{
		Bootstrap: &commandpb.Bootstrap{
			Cluster: s.cluster[:], Settings: s.settings, Member: &commandpb.Member{Id: 1, PublicKey: id.PublicKey()},
			Authority: &commandpb.Authority{Number: identity.Number(id.CA), Certificate: id.CA.Raw}, Execution: model.Newest().Execution(),
		}}})
	if err != nil {
		return "", err
	}
	results, err := e.Apply([]raft.Entry{{ID: raft.EntryID{Term: 1, Index: 1}, Kind: raft.EntryCommand, Data: data}})
	if err != nil {
		return "", err
	}
	return databaseFile(dir, e.Generation()), results[0].(*model.Result).Err
}

// replaceTables replaces the old internal tables by those of the template, and stores the state in them.
func replaceTables(conn, template *sqlite.Conn, s *state) error {
	if err := conn.Exec("BEGIN; DROP TABLE " + strings.Join(oldTables, "; DROP TABLE ")); err != nil {
		return err
	}
	err := query(template, "SELECT name, sql FROM sqlite_schema WHERE type = 'table' ORDER BY rowid", func(table *sqlite.Stmt) error {
		if err := conn.Exec(table.ColumnText(1)); err != nil {
			return err
		}
		return copyRows(conn, template, table.ColumnText(0))
	})
	if err != nil {
		return err
	}
	if err := s.store(conn); err != nil {
		return err
	}
	return conn.Exec("COMMIT")
}

func copyRows(to, from *sqlite.Conn, table string) error {
	return query(from, "SELECT * FROM "+table, func(row *sqlite.Stmt) error {
		values := make([]sqlite.Value, row.ColumnCount())
		for i := range values {
			values[i] = row.Column(i)
		}
		return query(to, fmt.Sprintf("INSERT INTO %s VALUES (?%s)", table, strings.Repeat(", ?", len(values)-1)), nil, values...)
	})
}

// store writes the state to the tables of a new cluster.
func (s *state) store(conn *sqlite.Conn) error {
	configuration, err := s.base.Configuration.AppendBinary(nil)
	exec := func(sql string, args ...sqlite.Value) { err = cmp.Or(err, query(conn, sql, nil, args...)) }
	applied := integer(s.base.Applied.Index)
	exec("UPDATE _rsqld_meta SET applied_index = ?, applied_term = ?, configuration_index = ?, configuration = ?",
		applied, integer(s.base.Applied.Term), integer(s.base.ConfigurationIndex), blob(configuration))
	if s.epoch != "" {
		exec("INSERT INTO _rsqld_settings (name, value) VALUES (?, ?)", text(epochRow), text(s.epoch))
	}
	// The old admin.pem counts as issued at index 0. No other cluster accepts such a certificate.
	exec("UPDATE _rsqld_users SET since = 0")
	exec("DELETE FROM _rsqld_members")
	for id, m := range s.members {
		// The first release did not record who had voted. Any member but a permanent learner may have the authority's key.
		exec("INSERT INTO _rsqld_members (id, name, address, learner, public_key, removed, voted) VALUES (?, ?, ?, ?, ?, ?, iif(?4, 0, ?))",
			integer(id), text(nameOf(id, m.Name)), text(m.Address), boolean(m.Learner), blob(m.PublicKey), boolean(m.removed), applied)
	}
	for id, t := range s.tokens {
		if len(t.Key) != ed25519.SeedSize {
			return fmt.Errorf("the key of join token %x has %d bytes instead of %d", id, len(t.Key), ed25519.SeedSize)
		}
		// The stored key of the first release is the seed of the key that proves a token.
		key := ed25519.NewKeyFromSeed(t.Key).Public().(ed25519.PublicKey)
		exec("INSERT INTO _rsqld_tokens (id, key, learner, uses, used, expires, standing, made, created, maker) VALUES (?, ?, ?, ?, ?, ?, ?, ?8, ?8, '')",
			blob([]byte(id)), blob(key), boolean(t.Learner), integer(t.Uses), integer(t.used), integer(t.Expires), boolean(t.Standing), integer(s.time))
	}
	return err
}
