package system

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// founderID is the node ID of the first member.
const founderID = 1

// bootstrap creates the cluster: its ID, its first member and user, its settings and a standing token.
func (t *Tables) bootstrap(index raft.Index, b *commandpb.Bootstrap) error {
	if t.State.Cluster != [16]byte{} {
		return model.ErrBootstrapped
	}
	err := cmp.Or(model.CheckSettings(b.Settings), model.CheckSettingRules(b.Settings, b.Execution.GetVersion()))
	if err != nil {
		return model.Refuse(err)
	}
	var cluster [16]byte
	copy(cluster[:], b.Cluster)
	if cluster == [16]byte{} {
		return model.Refuse(errors.New("the id of a cluster cannot be zero"))
	}
	t.State.Cluster = cluster
	if err := t.storeExecution(model.ExecutionOf(b.Execution)); err != nil {
		return err
	}
	if err := t.storeSettings(b.Settings); err != nil {
		return err
	}
	if err := t.insertMember(founderID, b.Member.Name, b.Member); err != nil {
		return err
	}
	if err := t.insertUser(index, &commandpb.User{Name: FirstAdmin, Role: model.RoleAdmin}); err != nil {
		return err
	}
	if err := t.setCertified(index, FirstAdmin); err != nil {
		return err
	}
	if err := t.insertAuthority(index, b.Authority); err != nil {
		return err
	}
	if b.Token != nil {
		return t.mintToken(b.Token)
	}
	return nil
}

// changeSettings changes settings of the cluster. They take effect after the transaction is committed, because SQLite
// cannot apply some of them inside a transaction.
func (t *Tables) changeSettings(c *commandpb.ChangeSettings) error {
	if t.State.Cluster == [16]byte{} {
		return model.ErrNotBootstrapped
	}
	if err := cmp.Or(model.CheckSettingChanges(c.Settings), t.State.checkSettingDatabases(c.Settings)); err != nil {
		return model.Refuse(err)
	}
	return t.storeSettings(c.Settings)
}

// storeSettings stores settings that were checked. An empty value restores the default.
func (t *Tables) storeSettings(settings map[string]string) error {
	t.State.Unsettled = true
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		sql, args := "INSERT OR REPLACE INTO _rsqld_settings VALUES (?, ?)", []any{name, settings[name]}
		if settings[name] == "" || t.State.hasRetired(name) {
			sql, args = "DELETE FROM _rsqld_settings WHERE name = ?", args[:1]
		}
		if err := model.Exec(t.Conn, sql, args...); err != nil {
			return err
		}
	}
	return nil
}

// useToken adds the node with the public key of u and returns its ID. Using the token again with the same key only
// updates the member and is not counted.
func (t *Tables) useToken(u *commandpb.UseToken) (raft.ID, error) {
	if len(u.Member.PublicKey) == 0 {
		return 0, model.ErrMemberKey
	}
	id, removed, err := t.memberByKey(u.Member.PublicKey)
	switch {
	case err != nil:
		return 0, err
	case removed:
		return 0, model.ErrMemberRemoved
	case id != 0:
		return id, t.updateMember(id, u.Member)
	}
	if err := t.spendToken(u); err != nil {
		return 0, err
	}
	name, err := t.claimName(u.Member, u.DefaultName)
	if err != nil {
		return 0, err
	}
	id, err = t.nextID()
	if err != nil {
		return 0, err
	}
	return id, t.insertMember(id, name, u.Member)
}

// nextID returns the ID of the next member. IDs count from 1 and are never reused: the table keeps removed members. The
// configuration may contain members that the table lacks, if a recovery has skipped the entry that admitted them.
func (t *Tables) nextID() (raft.ID, error) {
	last, err := model.QueryInt(t.Conn, "SELECT max(id) FROM _rsqld_members")
	c := t.State.Base.Configuration
	for _, id := range slices.Concat(c.Members(), c.Removed) {
		last = max(last, int64(id))
	}
	return raft.ID(last + 1), err
}

// claimName returns the name of a new member. A name that another member has is refused, or gets a number if it is only
// a default. A member with the same address has lost its data directory and is this node's predecessor. It is marked by
// a new name, which frees its former one. Before ChangingNames, only a member with the same name is marked.
func (t *Tables) claimName(m *commandpb.Member, isDefault bool) (string, error) {
	if t.Follows(model.ChangingNames) {
		if err := t.markMembersAt(m.Address); err != nil {
			return "", err
		}
	}
	holder, address, err := t.memberByName(m.Name)
	switch {
	case err != nil || holder == 0:
		return m.Name, err
	case address == m.Address:
		return m.Name, t.markMember(holder, m.Name)
	case !isDefault:
		return "", model.ErrMemberName
	}
	return t.freeName(m.Name)
}

// markMembersAt marks the members at an address that have no mark yet.
func (t *Tables) markMembersAt(address string) error {
	var found []Member
	const sql = "SELECT id, name FROM _rsqld_members WHERE address = ? AND NOT removed ORDER BY id"
	err := model.Query(t.Conn, sql, func(stmt *sqlite.Stmt) error {
		found = append(found, Member{ID: raft.ID(stmt.ColumnInt64(0)), Name: stmt.ColumnText(1)})
		return nil
	}, address)
	for _, m := range found {
		if err == nil && model.FormerName(m.Name) == "" {
			err = t.markMember(m.ID, m.Name)
		}
	}
	return err
}

func (t *Tables) markMember(id raft.ID, name string) error {
	old, err := t.freeName(name + model.OldSuffix)
	if err != nil {
		return err
	}
	return t.renameMember(id, old)
}

// renameMember gives a member a name that no other one has.
func (t *Tables) renameMember(id raft.ID, name string) error {
	switch holder, _, err := t.memberByName(name); {
	case err != nil:
		return err
	case holder != 0 && holder != id:
		return model.ErrMemberName
	}
	return t.changeMember("UPDATE _rsqld_members SET name = ? WHERE id = ? AND NOT removed", name, int64(id))
}

// freeName returns name, with a number if a member has it.
func (t *Tables) freeName(name string) (string, error) {
	free := name
	for number := 2; ; number++ {
		if holder, _, err := t.memberByName(free); err != nil || holder == 0 {
			return free, err
		}
		free = fmt.Sprintf("%s-%d", name, number)
	}
}

func (t *Tables) memberByName(name string) (id raft.ID, address string, err error) {
	const sql = "SELECT id, address FROM _rsqld_members WHERE name = ? AND NOT removed"
	err = model.Query(t.Conn, sql, func(stmt *sqlite.Stmt) error {
		id, address = raft.ID(stmt.ColumnInt64(0)), stmt.ColumnText(1)
		return nil
	}, name)
	return id, address, err
}

// setMember changes a member's address, its permanent learner flag and its name if it has one, or removes the member.
func (t *Tables) setMember(s *commandpb.SetMember) error {
	id := raft.ID(s.Member.Id)
	if s.Removed {
		return t.changeMember("UPDATE _rsqld_members SET removed = 1 WHERE id = ? AND NOT removed", int64(id))
	}
	if s.Member.Name != "" && t.Follows(model.ChangingNames) {
		if err := t.renameMember(id, s.Member.Name); err != nil {
			return err
		}
	}
	return t.updateMember(id, s.Member)
}

// EpochRow is the name of the row of _rsqld_settings that contains the epoch. It is in this table so that snapshots and
// restores include it. It is not a setting, and no command can set it.
const EpochRow = "cluster.epoch"

// recover begins an epoch with the survivor as the only member, even if the survivor was not a member before.
func (t *Tables) recover(r *commandpb.Recover) error {
	if t.State.Cluster == [16]byte{} {
		return model.ErrNotBootstrapped
	}
	id := int64(r.Survivor.Id)
	err := model.Exec(t.Conn, "UPDATE _rsqld_members SET removed = 1 WHERE id <> ? AND NOT removed", id)
	if err != nil {
		return err
	}
	if err := model.Exec(t.Conn, "DELETE FROM _rsqld_members WHERE id = ?", id); err != nil {
		return err
	}
	err = model.Exec(t.Conn, "INSERT OR REPLACE INTO _rsqld_settings VALUES (?, ?)", EpochRow, r.Epoch)
	if err != nil {
		return err
	}
	return t.insertMember(raft.ID(id), r.Survivor.Name, r.Survivor)
}

func (t *Tables) insertMember(id raft.ID, name string, m *commandpb.Member) error {
	return model.Exec(t.Conn, "INSERT INTO _rsqld_members (id, name, address, learner, "+
		"public_key) VALUES (?, ?, ?, ?, ?)", int64(id), name, m.Address, m.Learner, m.PublicKey)
}

func (t *Tables) updateMember(id raft.ID, m *commandpb.Member) error {
	return t.changeMember("UPDATE _rsqld_members SET address = ?, learner = ? WHERE id = ? AND NOT removed",
		m.Address, m.Learner, int64(id))
}

// changeMember executes an update of one member. It returns ErrMemberUnknown if the member does not exist.
func (t *Tables) changeMember(sql string, args ...any) error {
	if err := model.Exec(t.Conn, sql, args...); err != nil {
		return err
	}
	if t.Conn.Changes() == 0 {
		return fmt.Errorf("changing member %d: %w", args[len(args)-1], model.ErrMemberUnknown)
	}
	return nil
}

func (t *Tables) memberByKey(key []byte) (id raft.ID, removed bool, err error) {
	const sql = "SELECT id, removed FROM _rsqld_members WHERE public_key = ?"
	err = model.Query(t.Conn, sql, func(stmt *sqlite.Stmt) error {
		id, removed = raft.ID(stmt.ColumnInt64(0)), stmt.ColumnInt64(1) != 0
		return nil
	}, key)
	return id, removed, err
}
