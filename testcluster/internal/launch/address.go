package launch

import (
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/loopback"
)

// Address returns a free address as host:port, or ends the test.
func Address(t testing.TB) string {
	t.Helper()
	address, err := loopback.FreeAddress()
	check(t, err)
	return address.String()
}
