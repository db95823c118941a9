package repl

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// rotations is a client whose cluster loses its leader several times before it answers.
type rotations struct {
	*fakeClient
	losses int
	asked  []string
}

func (r *rotations) Control(_ context.Context, verb string, args ...string) (Results, error) {
	if verb == "self" {
		return &fakeResults{answer: &answer{}, at: -1}, nil
	}
	r.asked = append(r.asked, strings.Join(append([]string{verb}, args...), " "))
	if r.losses--; r.losses >= 0 {
		return nil, &driver.Error{Class: driver.ClassOutcomeUnknown, Message: "lost the leader", Offset: -1}
	}
	return &fakeResults{answer: &answer{}, at: -1}, nil
}

// TestRotate proves that a rotation whose answer was lost is requested again with the same id, so that no second
// rotation begins.
func TestRotate(t *testing.T) {
	for _, test := range []struct {
		line   string
		losses int
		want   string // the beginning of each request
		says   string
	}{
		{".ca rotate", 2, "rotate begin ", ""},
		{".ca rotate", rotateAttempts, "rotate begin ", "lost the leader"},
		{".ca rotate --finish", 1, "rotate finish", ""},
		{".ca rotate --finish --force", 0, "rotate finish force", ""},
		{".ca rotate --force", 0, "", "--force requires --finish"},
		{".ca rotate --now", 0, "", `unknown option "--now"`},
		{".ca renew", 0, "", `unknown action "renew"`},
	} {
		client := &rotations{fakeClient: newFake(), losses: test.losses}
		shell := newShell(t, Options{Client: client})
		err := shell.dispatch(t.Context(), test.line)
		if (err == nil) != (test.says == "") || err != nil && !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s with %d losses: %v, want %q", test.line, test.losses, err, test.says)
		}
		requests := min(test.losses+1, rotateAttempts)
		if test.want == "" {
			requests = 0
		}
		if len(client.asked) != requests || len(slices.Compact(slices.Clone(client.asked))) > 1 || requests > 0 && !strings.HasPrefix(client.asked[0], test.want) {
			t.Errorf("%s with %d losses requests %q", test.line, test.losses, client.asked)
		}
	}
}

func TestSetWarnsOfTwoValues(t *testing.T) {
	fake := newFake()
	fake.answers["control set a=1 a.b=2 a="] = &answer{}
	const want = "warning: a has two values, and the last one applies\n"
	if messages, _ := runAtFake(t, fake, ".set a=1 a.b=2 a="); messages != want {
		t.Error(messages)
	}
}
