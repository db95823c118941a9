package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

// divergedName is a file in a generation of a named database that is readable and wrong. It contains the reason.
const divergedName = "diverged"

// MarkDiverged durably makes a generation of a named database count as damaged, see Named.Find.
func (g Generation) MarkDiverged(why string) error {
	if err := g.CheckDir(); err != nil {
		return err
	}
	if err := durable.Replace(wal.OS(), filepath.Join(g.Path(), divergedName), []byte(why)); err != nil {
		return err
	}
	return wal.OS().SyncDir(g.Path())
}

// checkMark returns damage after MarkDiverged.
func (g Generation) checkMark() error {
	why, err := os.ReadFile(filepath.Join(g.Path(), divergedName))
	switch {
	case err == nil:
		return model.Damagef("%s has diverged: %s", g.File(), why)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	return err
}

// Cause is what replaces the files of databases.
type Cause int

// The causes of a Replacement.
const (
	BySnapshot Cause = iota
	ByCopy
	ByReset
)

// Replacement describes files that are about to be replaced. No entry is applied meanwhile.
type Replacement struct {
	Cause Cause
	// Index is the applied index afterwards.
	Index raft.Index
	// Old contains the present generation of each database that gets another file. Its file may not exist.
	Old map[model.DatabaseID]Generation
	// Lacking contains the databases in Old for which no file of a peer arrives.
	Lacking []model.DatabaseID
}

// Keeper is asked before files are replaced. Its methods must not wait for the applier.
type Keeper interface {
	// Trusts reports whether a node's own file of a database may remain if a snapshot has the same entries.
	Trusts(model.DatabaseID) bool
	Replacing(Replacement)
}

// maxLaterKept is the number of files that Keep retains for a name, beside the first one.
const maxLaterKept = 2

// Keep gives the files of a generation a second name in a directory, which takes no space and needs no readable page.
// The first one is NAME.sqlite, and later ones are NAME.2.sqlite and so on.
func (g Generation) Keep(dir, name string) (path string, _ error) {
	if err := g.CheckDir(); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, directoryPerm); err != nil {
		return "", err
	}
	path, obsolete, err := g.keptPaths(dir, name)
	if err != nil {
		return "", err
	}
	RemoveDatabase(path)
	err = os.Link(g.File(), path)
	if err != nil { // some file systems have no links
		err = CopyDatabase(g.File(), path)
	} else if other := os.Link(g.File()+"-wal", path+"-wal"); !errors.Is(other, fs.ErrNotExist) {
		err = other
	}
	if err != nil {
		RemoveDatabase(path)
		return "", err
	}
	for _, old := range obsolete {
		RemoveDatabase(old)
	}
	if other := SyncFile(wal.OS(), path+"-wal"); !errors.Is(other, fs.ErrNotExist) {
		err = other
	}
	return path, errors.Join(err, SyncFile(wal.OS(), path), wal.OS().SyncDir(dir), wal.OS().SyncDir(filepath.Dir(dir)))
}

// keptPaths returns the path for Keep, and those that are too many then.
func (g Generation) keptPaths(dir, name string) (next string, obsolete []string, _ error) {
	entries, err := os.ReadDir(dir)
	own, missing := os.Stat(g.File())
	if err != nil || missing != nil {
		return "", nil, errors.Join(err, missing)
	}
	pathOf := func(number int) string {
		if number == 1 {
			return filepath.Join(dir, name+".sqlite")
		}
		return filepath.Join(dir, fmt.Sprintf("%s.%d.sqlite", name, number))
	}
	numbers := []int{0}
	for _, entry := range entries {
		number, err := strconv.Atoi(strings.TrimPrefix(strings.TrimSuffix(entry.Name(), ".sqlite"), name+"."))
		if err != nil || entry.Name() == name+".sqlite" {
			number = 1
		}
		if filepath.Base(pathOf(number)) == entry.Name() {
			numbers = append(numbers, number)
		}
	}
	newest := slices.Max(numbers)
	if kept, err := os.Stat(pathOf(newest)); err == nil && os.SameFile(kept, own) { // an attempt was interrupted
		return pathOf(newest), nil, nil
	}
	for _, number := range numbers {
		if number > 1 && number <= newest+1-maxLaterKept {
			obsolete = append(obsolete, pathOf(number))
		}
	}
	return pathOf(newest + 1), obsolete, nil
}
