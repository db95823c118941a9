package sqlite

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"runtime"
	"testing"

	"github.com/rsqld/rsqld/db/internal/ucd"
)

// The fingerprint is the same each time it is computed. On linux/amd64, it is what `rsqld version` of release 0.4.0
// prints if Go 1.26 or Go 1.27 has built it.
func TestFingerprint(t *testing.T) {
	again, err := Newest.computeSamples()
	first, firstErr := Newest.samples()
	if err != nil || firstErr != nil || !bytes.Equal(again, first) {
		t.Errorf("computed twice, the results differ: %v, %v", firstErr, err)
	}
	got := fmt.Sprintf("%.8x %.8x", Newest.Fingerprint(), Newest.FingerprintWith(ucd.Unicode17))
	if runtime.GOOS == "linux" && runtime.GOARCH == "amd64" && got != "b0b48adad7963b66 4b6a48f01910f83d" {
		t.Errorf("the fingerprints are %s, so stored data no longer opens: %s", got, DescribeBuild())
	}
}

// Values that differ in class, sign or last bit hash differently, and so do values that are cut in another place.
func TestFingerprintTellsValuesApart(t *testing.T) {
	c := inMemory(t)
	seen := map[[32]byte]string{}
	for _, sql := range []string{
		"SELECT 1", "SELECT 1.0", "SELECT '1'", "SELECT x'31'", "SELECT NULL", "SELECT 0.1 + 0.2", "SELECT 0.3",
		"SELECT 'ab', 'c'", "SELECT 'a', 'bc'", "SELECT 'abc'", "SELECT 1 WHERE 0", "VALUES (1), (1)",
	} {
		h := sha256.New()
		if err := c.hashRows(h, sql); err != nil {
			t.Fatal(err)
		}
		sum := [32]byte(h.Sum(nil))
		if other, ok := seen[sum]; ok {
			t.Errorf("%s and %s have one hash", sql, other)
		}
		seen[sum] = sql
	}
}

// Every query of the list gives rows: an empty one would compare nothing.
func TestFingerprintQueriesHaveRows(t *testing.T) {
	c := inMemory(t)
	mustExec(t, c, fingerprintSchema)
	for _, q := range fingerprintQueries {
		s, err := c.Internal(q)
		if err != nil {
			t.Fatalf("%s: %v", q, err)
		}
		if row, err := s.Step(); err != nil || !row {
			t.Errorf("%s: row %t, error %v", q, row, err)
		}
		s.Release()
	}
}
