package datadir

import (
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"
)

func TestAddresses(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	if known, err := d.Addresses(); known != nil || err != nil {
		t.Errorf("without a file: %v, %v", known, err)
	}
	want := map[string][]netip.Addr{"db1:4001": {netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}}
	if err := d.SaveAddresses(want); err != nil {
		t.Fatal(err)
	}
	if known, err := d.Addresses(); err != nil || !reflect.DeepEqual(known, want) {
		t.Errorf("got %v, %v", known, err)
	}
	if err := os.WriteFile(d.File(addressesFile), []byte(`{"db1:4001": ["db1"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if known, err := d.Addresses(); known != nil || err == nil || !strings.Contains(err.Error(), addressesFile) {
		t.Errorf("a damaged file: %v, %v", known, err)
	}
}
