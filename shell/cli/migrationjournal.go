package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/raft/wal"
)

// The states of a database in a journal.
const (
	committing = "committing" // the outcome is unknown
	committed  = "done"
	rolledBack = "failed"
)

// maxJournalBytes keeps a wrong file from exhausting the memory. A run writes less than 200 bytes for a database.
const maxJournalBytes = 32 << 20

// journal records in which databases a migration has run. Its first line identifies the cluster and the script. Each further line has
// a state and a database as NAME/ID, and the last one of a database applies. Without a file, a journal records nothing.
type journal struct {
	file   *os.File
	states map[string]string
}

// openJournal opens or creates the journal of a script for a cluster. path may be empty.
func openJournal(path, cluster, sum string) (_ *journal, err error) {
	j := &journal{states: map[string]string{}}
	if path == "" {
		return j, nil
	}
	if j.file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, asUsage(err)
	}
	if err := j.load(fmt.Sprintf("rsqld journal 1 cluster %s script %s", cluster, sum)); err != nil {
		return nil, errors.Join(usageError("the journal %s: %w; no database was changed", path, err), j.Close())
	}
	return j, nil
}

func (j *journal) load(head string) error {
	if info, err := j.file.Stat(); err != nil || !info.Mode().IsRegular() {
		return errors.Join(err, errors.New("it is not a regular file"))
	}
	if err := datadir.LockFile(j.file); errors.Is(err, datadir.ErrInUse) {
		return errors.New("another command is using it")
	} else if err != nil {
		return err
	}
	content, err := io.ReadAll(io.LimitReader(j.file, maxJournalBytes+1))
	switch {
	case err != nil:
		return err
	case len(content) > maxJournalBytes:
		return fmt.Errorf("it is too large for a journal, which has at most %d MiB", maxJournalBytes>>20)
	case len(content) == 0:
		return errors.Join(j.append(head), wal.OS().SyncDir(filepath.Dir(userfile.Joinable(j.file.Name()))))
	}
	if j.states, err = parseJournal(string(content), head); err != nil || strings.HasSuffix(string(content), "\n") {
		return err
	}
	return j.append("")
}

// parseJournal returns the state of each database in a journal.
func parseJournal(text, head string) (map[string]string, error) {
	if strings.ContainsRune(text, 0) { // decoding it would not help, because new lines are appended in UTF-8
		return nil, errors.New("it has zero bytes, as text in UTF-16 has: save it as UTF-8")
	}
	first, rest, _ := strings.Cut(strings.TrimPrefix(text, "\ufeff"), "\n")
	if strings.TrimSpace(first) != head {
		return nil, errors.New("it is not that of this script and cluster: use another file")
	}
	states := map[string]string{}
	for i, line := range strings.Split(rest, "\n") {
		switch words := strings.Fields(line); {
		case len(words) == 0:
		case len(words) == 2 && slices.Contains([]string{committing, committed, rolledBack}, words[0]) && strings.Contains(words[1], "/"):
			states[words[1]] = words[0]
		default:
			return nil, fmt.Errorf("line %d is not `%s NAME/ID` or `%s NAME/ID`: correct or remove it", i+2, committed, rolledBack)
		}
	}
	return states, nil
}

// record makes the state of a database durable.
func (j *journal) record(state, database string) error {
	if j.file == nil {
		return nil
	}
	if err := j.append(state + " " + database); err != nil {
		return fmt.Errorf("writing the journal: %w", err)
	}
	return nil
}

// append writes a line completely or not at all, because a part of an id is another id.
func (j *journal) append(line string) error {
	size, err := j.file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if _, err := j.file.WriteString(line + "\n"); err != nil {
		return errors.Join(err, j.file.Truncate(size))
	}
	return j.file.Sync()
}

// Close closes the file.
func (j *journal) Close() error {
	if j.file == nil {
		return nil
	}
	return j.file.Close()
}
