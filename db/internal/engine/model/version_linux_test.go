package model

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// Other systems and architectures must recognize the Unicode edition of a cluster on Linux.
func TestForeignVariant(t *testing.T) {
	roundings := map[string][]byte{"amd64": amd64Rounding, "arm64": arm64Rounding}
	if want, own := roundings[runtime.GOARCH], sqlite.Newest.Rounding(); want != nil && !bytes.Equal(own[:], want) {
		t.Errorf("the rounding is %x, want %x", own, want)
	}
	for _, number := range []uint32{5, NewestVersion} {
		v := Version{Number: number, Library: sqlite.Newest}
		for _, want := range Variants(v) {
			library := v.Library.FingerprintWith(want.unicode)
			for architecture, rounding := range roundings {
				if got := ForeignVariant(v, ExecutionOf(v.executionWith(library[:], rounding))); got != want {
					t.Errorf("the fingerprint %x on %s has the variant %v, want %v", library, architecture, got, want)
				}
			}
		}
	}
}

// The fingerprints of the architectures differ from version 11, and not before.
func TestArchitectureInFingerprint(t *testing.T) {
	library := sqlite.Newest.Fingerprint()
	for _, v := range Versions(nil) {
		amd64, arm64 := v.executionWith(library[:], amd64Rounding), v.executionWith(library[:], arm64Rounding)
		if equal := ExecutionOf(amd64) == ExecutionOf(arm64); equal != (v.Number <= 10) {
			t.Errorf("version %d has the fingerprints %x and %x", v.Number, amd64.Fingerprint, arm64.Fingerprint)
		}
	}
}
