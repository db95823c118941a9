package formats

import (
	"net/netip"
	"testing"

	"github.com/rsqld/rsqld/db/datadir"
)

// TestAddressesAreRead reads the IP addresses at which a node has reached its peers.
func TestAddressesAreRead(t *testing.T) {
	dir, err := datadir.Open(copySample(t, "addresses-1"))
	check(t, err)
	defer func() { check(t, dir.Close()) }()
	known, err := dir.Addresses()
	checkDecoded(t, known, map[string][]netip.Addr{"localhost:21432": {netip.MustParseAddr("127.0.0.1")}}, err)
}
