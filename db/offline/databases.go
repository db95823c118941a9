package offline

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// Databases describes the databases of a stopped node.
type Databases struct {
	// Files is empty if the node has applied nothing, or if the list of its databases cannot be read.
	Files []File
	// Applied and Newest are as in Copy.
	Applied, Newest raft.EntryID
	// Damage is the reason why one or all of the databases cannot be used, or nil.
	Damage error
}

// File is the file of a database.
type File struct {
	model.Database
	Bytes int64
	// Applied is the newest entry that it has executed. Err is the reason why it cannot be used, or nil.
	Applied raft.Index
	Err     error
}

// InspectDatabases reads all databases in the data directory of a stopped node completely. It does not change the state of
// the node. The error wraps datadir.ErrInUse if the node is running.
func InspectDatabases(path string) (found Databases, err error) {
	d, _, err := datadir.OpenToRead(path, "db")
	if err != nil {
		return found, err
	}
	if hasDatabases(d) {
		found.Damage = found.read(d)
	}
	return found, d.Close()
}

func (s *Databases) read(d *datadir.Dir) (err error) {
	set, err := openDatabases(d)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	s.Files = checkFiles(set)
	base, err := set.Base()
	if s.Applied = base.Applied; err == nil {
		s.Newest, err = set.Newest()
	}
	return cmp.Or(damageOf(s.Files), err)
}

// checkFiles is filesOf, and reads each database completely.
func checkFiles(set *engine.Set) []File {
	files := filesOf(set)
	for i := range files {
		files[i].Err = set.Check(files[i].ID)
	}
	return files
}

// damageOf returns the errors of some files with their names, or nil.
func damageOf(files []File) (all error) {
	for _, f := range files {
		if f.Err != nil {
			all = errors.Join(all, fmt.Errorf("database %s: %w", f.Name, f.Err))
		}
	}
	return all
}

func filesOf(set *engine.Set) (files []File) {
	for _, database := range set.Databases() {
		file := File{Database: database, Bytes: set.SizeOf(database.ID)}
		var e *engine.Engine
		if e, file.Err = set.Engine(database.ID); file.Err == nil {
			file.Applied = e.Applied()
		}
		files = append(files, file)
	}
	return files
}

// Uneven returns an error if the databases have executed different parts of a log, and the log cannot level them.
func (s *Databases) Uneven(log *wal.Inspection) error { return checkLevels(log, s.Applied, s.Newest) }

// hasDatabases reports false if the node has applied nothing yet. To open the databases would then create files.
func hasDatabases(d *datadir.Dir) bool {
	_, err := os.Stat(d.File("db"))
	return !errors.Is(err, fs.ErrNotExist)
}

func openDatabases(d *datadir.Dir) (*engine.Set, error) {
	set, err := engine.OpenSet(engine.Config{Dir: d.File("db"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, fmt.Errorf("opening the database: %w", err)
	}
	return set, nil
}

// checkLevels returns an error unless a log, also after its repair, has all entries from applied to newest. Only they bring the
// databases to one moment. A repair keeps the rest of the last part that contains applied.
func checkLevels(i *wal.Inspection, applied, newest raft.EntryID) error {
	if newest.Index <= applied.Index {
		return nil
	}
	for _, p := range slices.Backward(i.Parts) {
		if part := (raft.Log{Base: p.Base, Last: p.Last, Runs: p.Terms}); holds(part, applied) {
			if holds(part, newest) && i.Parts[len(i.Parts)-1].Last.Index >= newest.Index {
				return nil
			}
			break
		}
	}
	return unevenError(applied, newest)
}

func unevenError(applied, newest raft.EntryID) error {
	return fmt.Errorf("after a crash, its databases are at different entries from %d to %d, and the log lacks entries that some of them need: "+
		"use the directory of another node, an archive or backups", applied.Index, newest.Index)
}
