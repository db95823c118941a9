package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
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

// packagesOfTests returns the directories of the packages that have a test, by its name.
func packagesOfTests(t *testing.T) map[string][]string {
	t.Chdir("../../..")
	files, err := sources("_test.go")
	if err != nil {
		t.Fatal(err)
	}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	packages := map[string][]string{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range declaration.FindAllStringSubmatch(string(source), -1) {
			packages[found[1]] = append(packages[found[1]], filepath.ToSlash(filepath.Dir(file)))
		}
	}
	return packages
}

func TestListedTestsExist(t *testing.T) {
	packages := packagesOfTests(t)
	for file, list := range map[string]string{"slow.txt": slowList, "omitted.txt": omittedList} {
		for pkg, names := range testsIn(list) {
			for _, name := range names {
				if !slices.Contains(packages[name], pkg) {
					t.Errorf("%s lists %s, which %s does not have", file, name, pkg)
				}
			}
		}
	}
}

// The flag -skip applies to all packages, so it would also omit a namesake that nobody has chosen.
func TestOnlyListedTestsAreOmitted(t *testing.T) {
	packages, listed := packagesOfTests(t), testsIn(omittedList)
	for _, name := range omittedTests() {
		for _, pkg := range packages[name] {
			if !slices.Contains(listed[pkg], name) {
				t.Errorf("omitted.txt would also omit %s of %s: rename one, or list both", name, pkg)
			}
		}
	}
}
