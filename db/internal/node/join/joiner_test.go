package join

import (
	"errors"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

// The text is the one that members with earlier programs send.
func TestRefusalOfRemovedNode(t *testing.T) {
	for text, removed := range map[string]bool{
		"this node was removed from the cluster: delete its data directory and join as a new node": true,
		"the name is empty": false,
	} {
		if err := refusal(&joinpb.JoinAnswer{Error: text}); errors.Is(err, model.ErrMemberRemoved) != removed || err.Error() != text {
			t.Errorf("%q becomes %#v", text, err)
		}
	}
}

// The text is that of a leader of 0.10.0. A joining node keeps each field that this leader knows.
func TestRequestForEarlierLeader(t *testing.T) {
	j := New(Config{HasChosenPort: true})
	for _, want := range []uint32{3, 2} {
		asked := j.newRequest(nil)
		if asked.Version != want || asked.LacksArchive != (want == 3) || !asked.ChosenPort {
			t.Fatalf("got %v, want version %d", asked, want)
		}
		text := fmt.Sprintf("the joining node uses version %d of the join protocol, but this cluster supports "+
			"version %d: use an older rsqld", want, want-1)
		if repeats := j.adapt(refusal(&joinpb.JoinAnswer{Error: text})); repeats != (want == 3) {
			t.Fatalf("a refused request of version %d is repeated: %v", want, repeats)
		}
	}
}
