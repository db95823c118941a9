package migrate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/system"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// state contains the internal tables of the first release. Its methods execute the commands that change them. A command that
// the first release refused changes nothing.
type state struct {
	base    raft.Base
	cluster identity.Cluster
	// time is the maximum of the clocks of all entries, in Unix nanoseconds.
	time int64
	// settings contains those that were set. epoch is that of the newest recovery, or empty.
	settings map[string]string
	epoch    string
	members  map[raft.ID]*member
	// tokens and sessions have their ids as keys.
	tokens   map[string]*token
	sessions map[string]session
}

type member struct {
	*commandpb.Member
	removed bool
}

type token struct {
	*commandpb.MintToken
	used uint32
}

// session contains the number and the time of the newest write of a session.
type session struct {
	seq  uint64
	time int64
}

// oldTables are the internal tables of the first release. epochRow is the row of the settings with the epoch, then as today.
var oldTables = []string{"_rsqld_meta", "_rsqld_settings", "_rsqld_members", "_rsqld_tokens", "_rsqld_sessions"}

const epochRow = "cluster.epoch"

// defaults contains all settings of the first release.
var defaults = map[string]string{
	model.SettingForeignKeys: "on", model.SettingRecursiveTriggers: "off",
	model.SettingMaxRows: "10000000", model.SettingMaxSteps: "150000000", model.SettingMaxValue: "30000000",
	model.SettingMaxStatement: "33554432", model.SettingMaxParameters: "32766",
	model.SettingTargetVoters: "0", model.SettingReplaceAfter: "10m",
}

func newState() *state {
	return &state{settings: map[string]string{}, members: map[raft.ID]*member{}, tokens: map[string]*token{}, sessions: map[string]session{}}
}

func (s *state) load(conn *sqlite.Conn) error {
	const meta = "SELECT cluster, applied_index, applied_term, entry_time, configuration_index, configuration FROM _rsqld_meta"
	return cmp.Or(
		query(conn, meta, s.loadMeta),
		query(conn, "SELECT name, value FROM _rsqld_settings", func(row *sqlite.Stmt) error {
			if name, value := row.ColumnText(0), row.ColumnText(1); name == epochRow {
				s.epoch = value
			} else {
				s.settings[name] = value
			}
			return model.CheckSettings(s.settings)
		}),
		query(conn, "SELECT id, name, address, learner, public_key, removed FROM _rsqld_members", func(row *sqlite.Stmt) error {
			s.members[raft.ID(row.ColumnInt64(0))] = &member{&commandpb.Member{Name: row.ColumnText(1), Address: row.ColumnText(2),
				Learner: row.ColumnInt64(3) != 0, PublicKey: row.ColumnBytes(4, nil)}, row.ColumnInt64(5) != 0}
			return nil
		}),
		query(conn, "SELECT id, key, learner, uses, expires, standing, used FROM _rsqld_tokens", func(row *sqlite.Stmt) error {
			s.tokens[string(row.ColumnRaw(0))] = &token{&commandpb.MintToken{Key: row.ColumnBytes(1, nil), Learner: row.ColumnInt64(2) != 0,
				Uses: uint32(row.ColumnInt64(3)), Expires: row.ColumnInt64(4), Standing: row.ColumnInt64(5) != 0}, uint32(row.ColumnInt64(6))}
			return nil
		}),
		query(conn, "SELECT id, seq, time FROM _rsqld_sessions", func(row *sqlite.Stmt) error {
			s.sessions[string(row.ColumnRaw(0))] = session{uint64(row.ColumnInt64(1)), row.ColumnInt64(2)}
			return nil
		}),
	)
}

func (s *state) loadMeta(row *sqlite.Stmt) (err error) {
	copy(s.cluster[:], row.ColumnRaw(0))
	s.base.Applied = raft.EntryID{Index: raft.Index(row.ColumnInt64(1)), Term: raft.Term(row.ColumnInt64(2))}
	s.time = row.ColumnInt64(3)
	if s.base.ConfigurationIndex = raft.Index(row.ColumnInt64(4)); s.base.ConfigurationIndex != 0 {
		s.base.Configuration, err = raft.DecodeConfiguration(row.ColumnBytes(5, nil))
	}
	return err
}

// currentMembers returns the members that were not removed, sorted by ID.
func (s *state) currentMembers() (list []system.Member) {
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		if m := s.members[id]; !m.removed {
			list = append(list, system.Member{ID: id, Name: nameOf(id, m.Name), Address: m.Address, Learner: m.Learner, PublicKey: m.PublicKey})
		}
	}
	return list
}

// nameOf returns the name that the first release showed for a member, which may have had none.
func nameOf(id raft.ID, name string) string { return cmp.Or(name, fmt.Sprintf("n%d", id)) }

func (s *state) setting(name string) string { return cmp.Or(s.settings[name], defaults[name]) }

func (s *state) limit(name string) int64 {
	value, _ := strconv.ParseInt(s.setting(name), 10, 64) // all stored settings were checked
	return value
}

// A session may begin to write for sessionLifetime after the time in its id, and from sessionMargin before it. Its newest
// write is remembered for the sum of both.
const (
	sessionLifetime = int64(time.Hour)
	sessionMargin   = int64(10 * time.Minute)
)

// admit reports whether a command is executed, and records it as the newest write of its session. A repeated write is not.
func (s *state) admit(c *commandpb.Command) bool {
	if len(c.Session) == 0 || c.Seq == 0 {
		return true
	}
	if newest, known := s.sessions[string(c.Session)]; known && s.time-newest.time < sessionLifetime+sessionMargin {
		if c.Seq <= newest.seq {
			return false
		}
	} else if made := int64(binary.BigEndian.Uint64(c.Session)); made < 0 || s.time-made < -sessionMargin || s.time-made >= sessionLifetime {
		return false
	}
	s.sessions[string(c.Session)] = session{c.Seq, s.time}
	return true
}

func (s *state) bootstrap(b *commandpb.Bootstrap) {
	if s.cluster != (identity.Cluster{}) || !s.changeSettings(b.Settings) {
		return
	}
	copy(s.cluster[:], b.Cluster)
	s.members[1] = &member{Member: b.Member}
	if b.Token != nil {
		s.mintToken(b.Token)
	}
}

// changeSettings changes all settings or none, and reports which.
func (s *state) changeSettings(values map[string]string) bool {
	for name := range values {
		if defaults[name] == "" {
			return false
		}
	}
	if model.CheckSettings(values) != nil {
		return false
	}
	maps.Copy(s.settings, values)
	maps.DeleteFunc(s.settings, func(_, value string) bool { return value == "" })
	return true
}

func (s *state) mintToken(t *commandpb.MintToken) {
	if s.tokens[string(t.Id)] != nil {
		return
	}
	if t.Standing {
		maps.DeleteFunc(s.tokens, func(_ string, other *token) bool { return other.Standing })
	}
	s.tokens[string(t.Id)] = &token{MintToken: t}
}

// useToken admits a node. Its ID is the index of the entry, unless its key was admitted before.
func (s *state) useToken(index raft.Index, u *commandpb.UseToken) {
	for id, m := range s.members {
		if bytes.Equal(m.PublicKey, u.Member.PublicKey) {
			s.setMember(id, u.Member, false)
			return
		}
	}
	t := s.tokens[string(u.Id)]
	if t == nil || len(u.Member.PublicKey) == 0 || t.Expires != 0 && s.time >= t.Expires || t.Uses != 0 && t.used >= t.Uses || t.Learner && !u.Member.Learner {
		return
	}
	t.used++
	s.members[raft.ID(index)] = &member{Member: u.Member}
}

func (s *state) setMember(id raft.ID, to *commandpb.Member, removed bool) {
	switch m := s.members[id]; {
	case m == nil || m.removed:
	case removed:
		m.removed = true
	default:
		m.Name, m.Address, m.Learner = to.Name, to.Address, to.Learner
	}
}

func (s *state) recover(r *commandpb.Recover) {
	for _, m := range s.members {
		m.removed = true
	}
	s.members[raft.ID(r.Survivor.Id)], s.epoch = &member{Member: r.Survivor}, r.Epoch
}
