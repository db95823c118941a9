package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// This file implements the commands that change the cluster. Like a script, each is executed inside the savepoint of
// its entry. If it returns an error, its changes are rolled back. A refusal becomes the result of the entry, and an
// error of the environment stops Apply.

// founderID is the node ID of the first member.
const founderID = 1

// bootstrap creates the cluster: its ID, its first member and user, its settings and a standing token.
func (w *writer) bootstrap(index raft.Index, b *commandpb.Bootstrap) error {
	if w.state.cluster != [16]byte{} {
		return ErrBootstrapped
	}
	if err := cmp.Or(CheckSettings(b.Settings), checkSettingRules(b.Settings, b.Execution.GetVersion())); err != nil {
		return &refusal{err}
	}
	var cluster [16]byte
	copy(cluster[:], b.Cluster)
	if cluster == [16]byte{} {
		return &refusal{errors.New("the id of a cluster cannot be zero")}
	}
	w.state.cluster = cluster
	if err := w.storeExecution(executionOf(b.Execution)); err != nil {
		return err
	}
	if err := w.storeSettings(b.Settings); err != nil {
		return err
	}
	if err := w.insertMember(founderID, b.Member.Name, b.Member); err != nil {
		return err
	}
	if err := w.insertUser(index, &commandpb.User{Name: FirstAdmin, Role: RoleAdmin}); err != nil {
		return err
	}
	if err := w.setCertified(index, FirstAdmin); err != nil {
		return err
	}
	if err := w.insertAuthority(index, b.Authority); err != nil {
		return err
	}
	if b.Token != nil {
		return w.mintToken(b.Token)
	}
	return nil
}

// changeSettings changes settings of the cluster. They take effect after the transaction is committed, because SQLite
// cannot apply some of them inside a transaction.
func (w *writer) changeSettings(c *commandpb.ChangeSettings) error {
	if w.state.cluster == [16]byte{} {
		return ErrNotBootstrapped
	}
	if err := cmp.Or(CheckSettingChanges(c.Settings), w.state.checkSettingDatabases(c.Settings)); err != nil {
		return &refusal{err}
	}
	return w.storeSettings(c.Settings)
}

// storeSettings stores settings that were checked. An empty value restores the default.
func (w *writer) storeSettings(settings map[string]string) error {
	w.state.unsettled = true
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		sql, args := "INSERT OR REPLACE INTO _rsqld_settings VALUES (?, ?)", []any{name, settings[name]}
		if settings[name] == "" {
			sql, args = "DELETE FROM _rsqld_settings WHERE name = ?", args[:1]
		}
		if err := execInternal(w.conn, sql, args...); err != nil {
			return err
		}
	}
	return nil
}

// useToken adds the node with the public key of u and returns its ID. Using the token again with the same key only
// updates the member and is not counted.
func (w *writer) useToken(u *commandpb.UseToken) (raft.ID, error) {
	if len(u.Member.PublicKey) == 0 {
		return 0, ErrMemberKey
	}
	id, removed, err := w.memberByKey(u.Member.PublicKey)
	switch {
	case err != nil:
		return 0, err
	case removed:
		return 0, ErrMemberRemoved
	case id != 0:
		return id, w.updateMember(id, u.Member)
	}
	if err := w.spendToken(u); err != nil {
		return 0, err
	}
	name, err := w.claimName(u.Member, u.DefaultName)
	if err != nil {
		return 0, err
	}
	if id, err = w.nextID(); err != nil {
		return 0, err
	}
	return id, w.insertMember(id, name, u.Member)
}

// nextID returns the ID of the next member. IDs count from 1 and are never reused: the table keeps removed members. The
// configuration may contain members that the table lacks, if a recovery has skipped the entry that admitted them.
func (w *writer) nextID() (raft.ID, error) {
	last, err := queryInt(w.conn, "SELECT max(id) FROM _rsqld_members")
	c := w.state.base.Configuration
	for _, id := range slices.Concat(c.Members(), c.Removed) {
		last = max(last, int64(id))
	}
	return raft.ID(last + 1), err
}

// claimName returns the name of a new member. A name that another member has is refused, or gets a number if it is only
// a default. If the other member also has the same address, it has lost its data directory and is this node's
// predecessor. The new member then gets the name, and the predecessor is renamed.
func (w *writer) claimName(m *commandpb.Member, isDefault bool) (string, error) {
	holder, address, err := w.memberByName(m.Name)
	switch {
	case err != nil || holder == 0:
		return m.Name, err
	case address == m.Address:
		old, err := w.freeName(m.Name + "-old")
		if err != nil {
			return "", err
		}
		return m.Name, w.changeMember("UPDATE _rsqld_members SET name = ? WHERE id = ?", old, int64(holder))
	case !isDefault:
		return "", ErrMemberName
	}
	return w.freeName(m.Name)
}

// freeName returns name, with a number if a member has it.
func (w *writer) freeName(name string) (string, error) {
	free := name
	for number := 2; ; number++ {
		if holder, _, err := w.memberByName(free); err != nil || holder == 0 {
			return free, err
		}
		free = fmt.Sprintf("%s-%d", name, number)
	}
}

func (w *writer) memberByName(name string) (id raft.ID, address string, err error) {
	const sql = "SELECT id, address FROM _rsqld_members WHERE name = ? AND NOT removed"
	err = queryInternal(w.conn, sql, func(stmt *sqlite.Stmt) error {
		id, address = raft.ID(stmt.ColumnInt64(0)), stmt.ColumnText(1)
		return nil
	}, name)
	return id, address, err
}

// setMember changes a member's address and permanent learner flag, or removes the member.
func (w *writer) setMember(s *commandpb.SetMember) error {
	id := raft.ID(s.Member.Id)
	if s.Removed {
		return w.changeMember("UPDATE _rsqld_members SET removed = 1 WHERE id = ? AND NOT removed", int64(id))
	}
	return w.updateMember(id, s.Member)
}

// epochRow is the name of the row of _rsqld_settings that contains the epoch. It is in this table so that snapshots and
// restores include it. It is not a setting, and no command can set it.
const epochRow = "cluster.epoch"

// recover begins an epoch with the survivor as the only member, even if the survivor was not a member before.
func (w *writer) recover(r *commandpb.Recover) error {
	if w.state.cluster == [16]byte{} {
		return ErrNotBootstrapped
	}
	id := int64(r.Survivor.Id)
	if err := execInternal(w.conn, "UPDATE _rsqld_members SET removed = 1 WHERE id <> ? AND NOT removed", id); err != nil {
		return err
	}
	if err := execInternal(w.conn, "DELETE FROM _rsqld_members WHERE id = ?", id); err != nil {
		return err
	}
	if err := execInternal(w.conn, "INSERT OR REPLACE INTO _rsqld_settings VALUES (?, ?)", epochRow, r.Epoch); err != nil {
		return err
	}
	return w.insertMember(raft.ID(id), r.Survivor.Name, r.Survivor)
}

func (w *writer) insertMember(id raft.ID, name string, m *commandpb.Member) error {
	return execInternal(w.conn, "INSERT INTO _rsqld_members (id, name, address, learner, public_key) VALUES (?, ?, ?, ?, ?)",
		int64(id), name, m.Address, m.Learner, m.PublicKey)
}

func (w *writer) updateMember(id raft.ID, m *commandpb.Member) error {
	return w.changeMember("UPDATE _rsqld_members SET address = ?, learner = ? WHERE id = ? AND NOT removed",
		m.Address, m.Learner, int64(id))
}

// changeMember executes an update of one member. It returns ErrMemberUnknown if the member does not exist.
func (w *writer) changeMember(sql string, args ...any) error {
	if err := execInternal(w.conn, sql, args...); err != nil {
		return err
	}
	if w.conn.Changes() == 0 {
		return fmt.Errorf("changing member %d: %w", args[len(args)-1], ErrMemberUnknown)
	}
	return nil
}

func (w *writer) memberByKey(key []byte) (id raft.ID, removed bool, err error) {
	const sql = "SELECT id, removed FROM _rsqld_members WHERE public_key = ?"
	err = queryInternal(w.conn, sql, func(stmt *sqlite.Stmt) error {
		id, removed = raft.ID(stmt.ColumnInt64(0)), stmt.ColumnInt64(1) != 0
		return nil
	}, key)
	return id, removed, err
}
