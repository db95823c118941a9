package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func packageWith(t *testing.T, declarations string) string {
	t.Helper()
	dir := t.TempDir()
	source := "package p\nimport (\"flag\"; \"slices\"; \"testing\")\n" + declarations
	if err := os.WriteFile(filepath.Join(dir, "p_test.go"), []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestKinds(t *testing.T) {
	dir := packageWith(t, `
		var seed = flag.Int("seed", 1, "")
		var other = flag.Int("seeds", 1, "")
		var table = []func() bool{short}
		type sweep struct{}
		type example struct{}
		func short() bool { return testing.Short() }
		func sized[T any](a T) T { short(); return a }
		func (sweep) run() { short() }
		func (example) run() {}
		func TestDirect(t *testing.T) { testing.Short(); long(t) }
		func TestGeneric(t *testing.T) { t.Run("", func(*testing.T) { sized(*seed) }) }
		func TestImported(t *testing.T) { slices.Clone([]sweep{{}})[0].run() }
		func TestInterface(t *testing.T) { interface{ run() }(sweep{}).run() }
		func TestMethod(t *testing.T) { sweep{}.run() }
		func TestTable(t *testing.T) { table[0]() }
		func TestOtherMethod(t *testing.T) { example{}.run() }
		func TestLocalNames(t *testing.T) { short, seed := 1, *other; t.Log(short, seed) }`)
	for kind, want := range map[string]string{
		"long":    "-test.run=^(TestDirect|TestGeneric|TestImported|TestInterface|TestMethod|TestTable)$",
		"seeded":  "-test.run=^(TestGeneric)$",
		"skipped": "-test.run=^(TestDirect)$",
		"fast":    "-test.skip=^()$",
	} {
		if got, err := flagFor(kind, dir); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", kind, got, err, want)
		}
	}
}

func TestNoSilentSkip(t *testing.T) {
	for declarations, want := range map[string]string{
		"func TestA(*testing.T) {}":                     "has no test",
		"func TestMain(*testing.M) { testing.Short() }": "move that into the tests",
	} {
		if _, err := flagFor("long", packageWith(t, declarations)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", declarations, err, want)
		}
	}
}

func TestSlowTestsExist(t *testing.T) {
	for pkg, slow := range slowTests() {
		files, err := filepath.Glob(filepath.Join("../../..", pkg, "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		var all strings.Builder
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(source)
		}
		for _, name := range slow {
			if !strings.Contains(all.String(), "\nfunc "+name+"(") {
				t.Errorf("slow.txt lists %s, which %s does not have", name, pkg)
			}
		}
	}
}
