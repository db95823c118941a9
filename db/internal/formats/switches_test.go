package formats

import (
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire"
)

// Clients cannot import the binding of SQLite, so they have their own names for its switches.
func TestSwitchesOfClients(t *testing.T) {
	for sent, meant := range map[sqlite.Switches]sqlite.Switches{
		wire.SwitchLikeBlobs: sqlite.LikeBlobs, wire.SwitchNoLikeBlobs: sqlite.NoLikeBlobs,
		wire.SwitchNoLocalTime: sqlite.NoLocalTime, wire.SwitchRequestedKeys: sqlite.RequestedKeys,
		wire.SwitchQuotedStrings: sqlite.QuotedStrings,
	} {
		if sent != meant {
			t.Errorf("clients send %d for the switch %d", sent, meant)
		}
	}
}
