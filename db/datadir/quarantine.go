package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/rsqld/rsqld/raft"
)

// QuarantineFile is the name of the file that contains a Quarantine.
const QuarantineFile = "quarantine"

// Quarantine describes why a node's database must not be used: its result chain or its content differs from that of the
// majority, or the node has dropped its rows.
type Quarantine struct {
	Index raft.Index `json:"index"`
	// Mine is the result chain of this node at Index. Others is that of the majority; it is empty if no majority
	// agrees.
	Mine   string `json:"mine"`
	Others string `json:"others"`
	// Sound are the voters whose chain is Others.
	Sound []raft.ID `json:"sound,omitempty"`
	// Generation is the generation of the quarantined database. Empty means any generation.
	Generation string `json:"generation,omitempty"`
	// Dropped reports that the node has dropped its rows to make room for a snapshot. Others is then not empty, so that
	// programs that do not know this field request a snapshot too.
	Dropped bool `json:"dropped,omitempty"`
	// Content reports that Mine and Others are hashes of the content, from a verification.
	Content bool `json:"content,omitempty"`
	// Abandoned reports that the cluster has continued from an older state than this node. Others is as for Dropped.
	Abandoned bool `json:"abandoned,omitempty"`
	// Unread is the error that occurred while the file was read. If it is set, the other fields are empty.
	Unread error `json:"-"`
}

// parseQuarantine decodes the content of QuarantineFile.
func parseQuarantine(text []byte) (q Quarantine, err error) {
	if err := json.Unmarshal(text, &q); err != nil {
		return Quarantine{}, err
	}
	if q.Index == 0 || q.Mine == "" {
		return Quarantine{}, errors.New("it has no index or no result chain")
	}
	return q, nil
}

func (q Quarantine) Error() string {
	if q.Unread != nil {
		return fmt.Sprintf("the file %q, which contains the reason, cannot be read: %v", QuarantineFile, q.Unread)
	}
	if q.Dropped {
		return fmt.Sprintf("its disk was full, and at index %d it has dropped its rows to make room for a snapshot", q.Index)
	}
	if q.Abandoned {
		return fmt.Sprintf("up to index %d it has committed entries that are not in the leader's log", q.Index)
	}
	if q.Content {
		return fmt.Sprintf("at index %d the hash of its content is %.16s, and that of a majority of the voters is %.16s", q.Index, q.Mine, q.Others)
	}
	if q.Others == "" {
		return fmt.Sprintf("at index %d its result chain is %s, and no majority of the voters has equal chains: "+
			"it is unknown which node is right", q.Index, q.Mine)
	}
	return fmt.Sprintf("at index %d its result chain is %s, and that of a majority of the voters is %s",
		q.Index, q.Mine, q.Others)
}

// Donors returns the voters from which the node may copy a database: those in Sound. If none of them is a voter any
// more, or if the file is unreadable, it returns all voters, because a node with a wrong database quarantines itself
// and then sends no snapshot. If no majority agrees, it returns none.
func (q Quarantine) Donors(voters []raft.ID) []raft.ID {
	if q.Unread == nil && q.Others == "" {
		return nil
	}
	sound := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool { return !slices.Contains(q.Sound, id) })
	if len(sound) == 0 {
		return slices.Clone(voters)
	}
	return sound
}

// About reports whether the quarantine applies to a generation of the database.
func (q Quarantine) About(generation string) bool {
	return q.Generation == "" || q.Generation == generation
}

// Quarantine reads QuarantineFile. It reports found=true for a file that it cannot read: its presence means that the database
// must not be used.
func (d *Dir) Quarantine() (q Quarantine, found bool) {
	text, err := os.ReadFile(d.File(QuarantineFile))
	if errors.Is(err, fs.ErrNotExist) {
		return q, false
	}
	if err == nil {
		q, err = parseQuarantine(text)
	}
	q.Unread = err
	return q, true
}
