package httpapi

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// An address that holds its places delays only itself, until all places are taken.
func TestHeaderPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var places headerPlaces
		address := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, byte(i)}) }
		for i := range maxLongHeaders / maxRemoteLongHeaders {
			for taken := range maxRemoteLongHeaders + 1 {
				if err := places.wait(address(i)); (err == nil) != (taken < maxRemoteLongHeaders) {
					t.Errorf("address %d with %d places: %v", i, taken, err)
				}
			}
		}
		began := time.Now()
		time.AfterFunc(time.Second, func() { places.free(address(0)) })
		if err := places.wait(address(99)); err != nil || time.Since(began) != time.Second {
			t.Errorf("a further address has waited for %v: %v", time.Since(began), err)
		}
	})
}
