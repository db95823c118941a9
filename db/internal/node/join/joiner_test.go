package join

import (
	"errors"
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
