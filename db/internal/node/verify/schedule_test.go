package verify

import (
	"fmt"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/node/heal"
	"github.com/rsqld/rsqld/raft"
)

// Only voters form a majority. The members 1 to 3 are voters, and each letter is the hash of a member.
func TestCompare(t *testing.T) {
	for hashes, want := range map[string]string{
		"aaa":   "equal []",
		"aab":   "differs [n3]",
		"aa-":   "incomplete [n3]",
		"a--":   "incomplete [n2 n3]",
		"ab-":   "differs [n1 n2]",
		"abc":   "differs [n1 n2 n3]",
		"aabbb": "differs [n3 n4 n5]",
	} {
		var members []memberHash
		for i, letter := range hashes {
			m := memberHash{ID: raft.ID(i + 1), Name: fmt.Sprint("n", i+1)}
			if letter != '-' {
				m.Hash = string(letter)
			}
			m.ballot = heal.NewBallot(m.ID, m.Hash, []heal.Vote{{Value: m.Hash}})
			members = append(members, m)
		}
		c := comparison{members: members}
		c.decide([]raft.ID{1, 2, 3})
		if got := fmt.Sprint(c.outcome().Result, " ", c.outcome().Nodes); got != want {
			t.Errorf("%s: got %s, want %s", hashes, got, want)
		}
	}
}

// The outcome survives a restart. Without a readable one, the interval begins at the start.
func TestOutcomeIsStored(t *testing.T) {
	dir, now := &datadir.Dir{Path: t.TempDir()}, time.Unix(1000, 0)
	start := func() *Verifier {
		now = now.Add(time.Hour)
		return New(Config{Dir: dir, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now }})
	}
	first := start().Last()
	if again := start().Last(); !again.Time.Equal(first.Time) || again.String() != "none yet" {
		t.Errorf("after a restart the outcome is %v of %v, want that of %v", again, again.Time, first.Time)
	}
	for result, want := range map[Result]string{
		Equal: "all nodes were equal", Differs: "the content of n2, n3 differed", Incomplete: "n2, n3 did not take part",
	} {
		start().record(Outcome{Time: now, Result: result, Nodes: []string{"n2", "n3"}})
		if got := start().Last().String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if err := os.WriteFile(dir.File(outcomeFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := start().Last(); got.Result != "" || !got.Time.Equal(now) {
		t.Errorf("after damage the outcome is %v of %v", got, got.Time)
	}
	dir.Path = dir.File("missing")
	unstored := start()
	if unstored.record(Outcome{Time: now, Result: Equal}); unstored.Last().Result != Equal {
		t.Errorf("an outcome that cannot be stored is forgotten: %v", unstored.Last())
	}
}
