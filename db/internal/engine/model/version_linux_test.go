package model

import (
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// Other systems must recognize the Unicode edition of a cluster on Linux.
func TestForeignVariant(t *testing.T) {
	v := Version{Number: 5, Library: sqlite.Newest}
	for _, want := range Variants(v) {
		if got := ForeignVariant(v, ExecutionOf(want.Execution())); got != want {
			t.Errorf("the fingerprint %x has the variant %v, want %v", v.Library.FingerprintWith(want.unicode), got, want)
		}
	}
}
