package heal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

// parseBallots reads a word for each member, with a letter for each database. A dash is no value, and "!" an unreadable
// copy. "<2" follows copies from node 2, and "+" precedes a learner.
func parseBallots(text string) (ballots []Ballot, voters []raft.ID) {
	for i, word := range strings.Fields(text) {
		word, isLearner := strings.CutPrefix(word, "+")
		word, source, isCopy := strings.Cut(word, "<")
		var votes []Vote
		for id, letter := range word {
			v := Vote{Database: model.DatabaseID(id), Value: strings.Trim(string(letter), "-!")}
			v.Unreadable = letter == '!'
			if isCopy {
				v.Source = raft.ID(source[0] - '0')
			}
			votes = append(votes, v)
		}
		b := NewBallot(raft.ID(i+1), word, votes)
		ballots = append(ballots, b)
		if !isLearner {
			voters = append(voters, b.Node)
		}
	}
	return ballots, voters
}

// Each decision is shown as the right value and the members that differ.
func TestDecide(t *testing.T) {
	for ballots, want := range map[string]string{
		"a a b":         "a[3]",
		"a - -":         "[]",
		"a b -":         "[1 2]",
		"a b":           "[1 2]deadlock",
		"a b c":         "[1 2 3]deadlock",
		"a a b b -":     "[1 2 3 4]",
		"a a b +b +b":   "a[3 4 5]",
		"a a !":         "a[3]",
		"a ! !":         "[]",
		"ax bx ay":      "a[2] x[3]",
		"ax bx c-":      "[1 2 3]deadlock x[]",
		"a b a<1":       "[1 2 3]",
		"a - a<1":       "[]",
		"a a b<1":       "a[3]",
		"b a a<1":       "a[1]",
		"a a<1 a<1":     "a[]",
		"b a<9 a<9":     "[1 2 3]",
		"b a<3 a<2":     "[1 2 3]",
		"a a<1 a<2 b b": "b[1 2 3]",
	} {
		var got []string
		for _, d := range Decide(parseBallots(ballots)) {
			got = append(got, fmt.Sprint(d.Right, d.Differing, map[bool]string{true: "deadlock"}[d.IsDeadlocked]))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", ballots, got, want)
		}
	}
}
