package sqlite

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"runtime"
	"strconv"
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

// Each of the roundingCalls tells the architectures apart. The results for arm64 come from qemu-aarch64.
func TestRoundingCalls(t *testing.T) {
	results := map[string]struct{ amd64, arm64 float64 }{
		"ln(339.48)":         {5.827415035101477, 5.827415035101476},
		"ln(5585.24)":        {8.62788268282711, 8.627882682827112},
		"ln(8387.54)":        {9.034502550270057, 9.034502550270055},
		"log2(12.299)":       {3.620469113403893, 3.6204691134038933},
		"log2(1002.53)":      {9.969429693615245, 9.969429693615247},
		"log2(1139.73)":      {10.154476377651577, 10.154476377651578},
		"pow(12910.66, 1.7)": {9741197.646185873, 9741197.646185875},
		"pow(13667.97, 1.7)": {10732399.459179144, 10732399.459179146},
		"pow(25891.4, 1.7)":  {31795408.437490612, 31795408.43749061},
		"asinh(1138.85)":     {7.730921633621341, 7.73092163362134},
		"asinh(3701.87)":     {8.90974057516643, 8.909740575166431},
		"asinh(5120.27)":     {9.234109641113827, 9.234109641113829},
		"acosh(928.65)":      {7.526878809301402, 7.526878809301403},
		"acosh(1281.72)":     {7.849105233270879, 7.84910523327088},
		"acosh(7270.97)":     {9.584792162492722, 9.584792162492723},
		"log(3, 339.48)":     {5.304341754784372, 5.304341754784371},
		"log(3, 27040.34)":   {9.289068772764562, 9.289068772764564},
		"log(3, 29489.85)":   {9.368001360883687, 9.368001360883689},
	}
	c := inMemory(t)
	for _, call := range roundingCalls {
		r := results[call]
		if r.amd64 == r.arm64 {
			t.Errorf("%s is not known to differ", call)
		}
		want, known := map[string]float64{"linux/amd64": r.amd64, "linux/arm64": r.arm64}[Platform]
		if got, _ := strconv.ParseFloat(ask(t, c, "SELECT format('%!.20g', "+call+")"), 64); known && got != want {
			t.Errorf("%s is %v instead of %v, so stored data no longer opens: %s", call, got, want, DescribeBuild())
		}
	}
}
