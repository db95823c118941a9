package engine

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/vector"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// An execution version determines the results of entries. It is a version of SQLite, the rules of this package (policy,
// limits and functions) and the format of commands. All replicas execute each entry with the same version, also while
// the nodes of a cluster are upgraded:
//
//   - Every program contains all versions that use the newest SQLite. The released program also contains version 1, with
//     an earlier SQLite. The log determines which one is in use: Bootstrap sets the first one, and SetExecution changes it.
//   - A change of this package that alters the result of an entry, even of a statement that was rejected before, belongs
//     to a new version, see type rule.
//   - A release increases NewestVersion by at most one.
//
// There is no list of SQLite versions that are considered equal, because no test can prove that they choose the same
// query plans for unknown data.

const (
	// NewestVersion is the newest execution version.
	NewestVersion = 4
	// builtinVersion is the first version that uses sqlite.Newest.
	builtinVersion = 2
)

// Version is an execution version that the program contains.
type Version struct {
	Number  uint32
	Library *sqlite.Library
}

// Newest returns the newest version.
func Newest() Version { return Version{NewestVersion, sqlite.Newest} }

// Versions returns the versions of a program that names the given ones, or the newest if there are none. It adds the
// earlier versions that use the newest SQLite, because a program must open what its earlier builds have stored.
//
// An earlier version with another SQLite becomes version 1, because programs that bring one have numbered it NewestVersion-1.
func Versions(named []Version) []Version {
	all := slices.Clone(named)
	if len(all) == 0 {
		all = append(all, Newest())
	}
	for i, v := range all {
		if v.Number < NewestVersion && v.Library != sqlite.Newest {
			all[i].Number = builtinVersion - 1
		}
	}
	for number := uint32(builtinVersion); number < min(all[len(all)-1].Number, NewestVersion); number++ {
		if i, found := slices.BinarySearchFunc(all, number, func(v Version, n uint32) int { return cmp.Compare(v.Number, n) }); !found {
			all = slices.Insert(all, i, Version{number, sqlite.Newest})
		}
	}
	return all
}

// Execution returns the number of the version and a hash of results that it computes.
func (v Version) Execution() *sqlpb.Execution {
	library := v.Library.Fingerprint()
	results := binary.BigEndian.AppendUint32(library[:], v.Number)
	if vectorSearch.in(v.Number) {
		vectors := vectorFingerprint()
		results = append(results, vectors[:]...)
	}
	sum := sha256.Sum256(results)
	return &sqlpb.Execution{Version: v.Number, Fingerprint: sum[:]}
}

var vectorFingerprint = sync.OnceValue(vector.Fingerprint)

// options returns o with the SQLite and the functions of the version.
func (v Version) options(o sqlite.Options) sqlite.Options {
	o.Library, o.NoVectors = v.Library, !vectorSearch.in(v.Number)
	return o
}

var (
	// ErrVersion reports that this program cannot execute the next entry, because it does not contain its execution version
	// or computes it differently. A snapshot can help.
	ErrVersion = errors.New("this program cannot execute the entries of the cluster")
	// ErrUpgrade is also wrapped by the error if the version is newer than the program.
	ErrUpgrade = errors.New("upgrade this node")
	// ErrSwitched ends reads and copies when the execution version changes. They can be repeated. The errors of
	// reads that the engine ends for the space on its disk match it too.
	ErrSwitched = errors.New("the cluster has changed its execution version")
)

// execution is the execution version that a database requires. The version is 0 before Bootstrap.
type execution struct {
	version     uint32
	fingerprint [sha256.Size]byte
}

func executionOf(x *sqlpb.Execution) execution {
	e := execution{version: x.GetVersion()}
	copy(e.fingerprint[:], x.GetFingerprint())
	return e
}

// version returns the version for a database. Without the right one, it returns an error and the newest one, which can read
// the database but must not execute entries.
func (c *Config) version(x execution) (Version, error) {
	newest := c.Versions[len(c.Versions)-1]
	if x.version == 0 {
		return newest, nil
	}
	i := slices.IndexFunc(c.Versions, func(v Version) bool { return v.Number == x.version })
	switch {
	case x.version > newest.Number:
		return newest, fmt.Errorf("%w with version %d: it contains %s; %w", ErrVersion, x.version, c.versionText(), ErrUpgrade)
	case i < 0:
		return newest, fmt.Errorf("%w with version %d: it contains %s; start the previous program or a released one", ErrVersion, x.version, c.versionText())
	case c.executions[i] != x:
		return newest, fmt.Errorf("%w: it computes version %d differently; start a released program", ErrVersion, x.version)
	}
	return c.Versions[i], nil
}

// versionText lists the versions that the program contains.
func (c *Config) versionText() string {
	numbers := make([]string, len(c.Versions))
	for i, v := range c.Versions {
		numbers[i] = fmt.Sprint(v.Number)
	}
	last := len(numbers) - 1
	if last == 0 {
		return "version " + numbers[0]
	}
	return "versions " + strings.Join(numbers[:last], ", ") + " and " + numbers[last]
}

// Execution returns the number of the execution version in use, or 0 before Bootstrap.
func (e *Engine) Execution() uint32 { return e.committed.Load().execution.version }

// changesExecution returns the execution version that an entry sets, or nil.
func (d *decodedEntry) changesExecution() *sqlpb.Execution {
	switch body := d.command.GetBody().(type) {
	case *commandpb.Command_Bootstrap:
		return body.Bootstrap.Execution
	case *commandpb.Command_SetExecution:
		return body.SetExecution.Execution
	}
	return nil
}

// executable returns the entries that can form a batch. Without the version in use, each entry must be checked.
func (e *Engine) executable(entries []decodedEntry) []decodedEntry {
	if _, err := e.config.version(e.committed.Load().execution); err != nil {
		return entries[:1]
	}
	return entries
}

// checkVersion returns an error if this program cannot execute an entry, or could not execute the entries after a change of
// the version. To change the version does not need the one in use. Therefore a cluster can also be upgraded by stopping all
// nodes and starting programs that contain only the next version.
func (e *Engine) checkVersion(entry *decodedEntry) error {
	if entry.command == nil {
		return nil
	}
	needed := e.committed.Load().execution
	if next := executionOf(entry.changesExecution()); next.version != 0 && needed.precedes(next) {
		needed = next
	}
	_, err := e.config.version(needed)
	return err
}

// precedes reports whether SetExecution may change the version to next.
func (x execution) precedes(next execution) bool {
	return x.version == 0 || next.version == x.version+1 || next.version+1 == x.version
}

// setExecution changes the execution version after the entry. To go back also disables automatic upgrades.
func (w *writer) setExecution(s *commandpb.SetExecution) error {
	current, next := w.state.execution, executionOf(s.Execution)
	switch {
	case current.version == 0:
		return ErrNotBootstrapped
	case !current.precedes(next):
		return &refusal{fmt.Errorf("execution version %d cannot follow version %d", next.version, current.version)}
	case next.version < current.version:
		if err := w.checkReturn(next.version); err != nil {
			return err
		}
		if err := w.storeSettings(map[string]string{SettingUpgrade: upgradeManual}); err != nil {
			return err
		}
	}
	return w.storeExecution(next)
}

// storeExecution stores the version of the following entries. The batch ends with this entry, see Engine.followVersion.
func (w *writer) storeExecution(next execution) error {
	w.state.unsettled, w.state.execution = true, next
	return execInternal(w.conn, "UPDATE _rsqld_meta SET execution = ?, fingerprint = ?", int64(next.version), next.fingerprint[:])
}

// followVersion makes all connections use the SQLite of the execution version in use. The caller must hold e.applying.
func (e *Engine) followVersion() error {
	s := e.committed.Load()
	next, err := e.config.version(s.execution)
	if err != nil || next.Number == e.generation.Load().version.Number {
		return nil // after an error, the next entry is not applied
	}
	began := time.Now()
	if err := e.useVersion(next); err != nil {
		return fmt.Errorf("changing to execution version %d: %w", next.Number, err)
	}
	e.log.Info("changed the execution version", "version", next.Number, "sqlite", next.Library.Version, "index", s.base.Applied.Index,
		"dur", time.Since(began))
	return nil
}

// useVersion closes all connections, and opens the database with another version. Two libraries must never have the same file
// open, because each keeps the locks in its own memory. The caller must hold e.applying.
func (e *Engine) useVersion(version Version) error {
	return e.alone(ErrSwitched, func() (err error) {
		if e.writer != nil {
			// The next writer continues the write-ahead log. To move it to the database would take too long.
			err = errors.Join(e.writer.conn.Config(sqlite.ConfigNoCheckpointOnClose, true), e.writer.close())
			e.writer = nil
		}
		next := *e.generation.Load()
		next.version = version
		e.generation.Store(&next)
		return errors.Join(err, e.reopen())
	})
}

// storedMeta returns the row of _rsqld_meta of a database that no connection has open. Every SQLite can read
// databases of earlier versions.
func (c *Config) storedMeta(path string) (*state, error) {
	o := sqlite.CheckpointOptions()
	o.Library = c.Versions[len(c.Versions)-1].Library
	o.Configs = append(o.Configs, sqlite.ConfigValue{Config: sqlite.ConfigNoCheckpointOnClose, On: true})
	conn, err := sqlite.Open(path, o)
	if err != nil {
		return nil, err
	}
	s := new(state)
	return s, errors.Join(s.loadMeta(conn), conn.Close())
}
