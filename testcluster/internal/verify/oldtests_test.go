//go:build verify

package verify

import (
	"errors"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/launch"
	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// clientPackages have tests that use rsqld as a client does.
var clientPackages = []string{
	"db/control", "db/driver", "db/driver/internal/nodetest", "db/httpapi", "db/httpapi/hrana", "db/httpapi/rqlite",
	"db/rsqldtest",
}

// endlessTests has a pattern for the tests of a release that cannot even fail. TestProgressOfJob runs an endless write
// until its progress has a text that 0.4.0 has changed.
var endlessTests = map[testsOf]string{
	{"0.2.0", "db/httpapi"}: "^TestProgressOfJob$",
	{"0.3.0", "db/httpapi"}: "^TestProgressOfJob$",
}

var (
	// outsideTest matches a file that can use only the exported names of the product.
	outsideTest = regexp.MustCompile(`(?m)^package (\w+_test|nodetest)$`)
	// failedTest matches the report of a failure, with its messages.
	failedTest = regexp.MustCompile(`(?m)^--- FAIL: (\w+) .*(?:\n[ \t].*)*`)
	// endOfTests is missing after a panic, which keeps the remaining tests from running.
	endOfTests = regexp.MustCompile(`(?m)^(PASS|FAIL)$`)
)

// TestReleasedTests runs the client tests of each release on the code of the checkout. A failure is an expectation that
// was changed since, and needs a line in testdata/changed-tests.txt.
func TestReleasedTests(t *testing.T) {
	if testing.Short() {
		t.Skip("-short omits the tests of the releases")
	}
	changes := readChangedTests(t)
	for _, r := range release.All {
		if !withClients(r) {
			continue
		}
		source, err := r.Source()
		check(t, err)
		for _, pkg := range clientPackages {
			if len(outsideTests(t, source, pkg)) == 0 {
				continue // the package is younger than the release
			}
			tests := testsOf{r.Version, pkg}
			t.Run(r.Version+"/"+filepath.Base(pkg), func(t *testing.T) {
				failures := runReleasedTests(t, source, pkg, endlessTests[tests])
				for name, c := range changes[tests] {
					t.Run(name, func(t *testing.T) { c.judge(t, r, failures[name]) })
					delete(failures, name)
				}
				for _, failure := range failures {
					change{}.judge(t, r, failure)
				}
			})
			delete(changes, tests)
		}
	}
	for tests := range changes {
		t.Errorf("%s has no client tests in %s: remove their reasons", tests.version, tests.pkg)
	}
}

// testsOf names the tests of a package in a release.
type testsOf struct{ version, pkg string }

// readChangedTests returns the recorded changes by the names of their tests.
func readChangedTests(t *testing.T) map[testsOf]map[string]change {
	changes := map[testsOf]map[string]change{}
	paragraphs := strings.Split(strings.TrimSpace(readFile(t, "testdata/changed-tests.txt")), "\n\n")
	for _, paragraph := range paragraphs[1:] { // the first one describes the file
		reason, lines, _ := strings.Cut(paragraph, "\n")
		c, err := parseChange(reason)
		check(t, err)
		for line := range strings.SplitSeq(lines, "\n") {
			fields := strings.Fields(line)
			if len(fields) < 3 {
				t.Fatalf("%q is not `PACKAGE TEST VERSION...`", line)
			}
			for _, version := range fields[2:] {
				tests := testsOf{version, fields[0]}
				if changes[tests] == nil {
					changes[tests] = map[string]change{}
				}
				changes[tests][fields[1]] = c
			}
		}
	}
	return changes
}

func outsideTests(t *testing.T, source, pkg string) (paths []string) {
	all, err := filepath.Glob(filepath.Join(source, pkg, "*_test.go"))
	check(t, err)
	for _, path := range all {
		if outsideTest.MatchString(readFile(t, path)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// runReleasedTests compiles a package of the checkout with the tests in source, and returns the failures by name.
func runReleasedTests(t *testing.T, source, pkg, skip string) map[string]error {
	if skip != "" {
		t.Log("these tests would not end:", skip)
	}
	paths := map[string]string{}
	for _, path := range glob(t, filepath.Join(root, pkg), "*_test.go") {
		if filepath.Base(path) != "export_test.go" {
			paths[path] = ""
		}
	}
	for _, path := range outsideTests(t, source, pkg) {
		paths[filepath.Join(root, pkg, filepath.Base(path))] = path
	}
	program := filepath.Join(t.TempDir(), "test")
	_, err := release.Run(filepath.Join(root, pkg),
		"go", "test", "-c", "-vet=off", "-ldflags=-s -w", overlay(t, paths), "-o", program)
	check(t, err)
	output, err := release.Run(filepath.Join(source, pkg), program,
		"-test.short", "-test.parallel=4", "-test.timeout="+launch.Patience.String(), "-test.skip="+skip)
	failures := map[string]error{}
	for _, match := range failedTest.FindAllStringSubmatch(output, -1) {
		failures[match[1]] = errors.New(match[0])
	}
	if !endOfTests.MatchString(output) || err != nil && len(failures) == 0 {
		t.Fatalf("the tests have not run to their end: %v", err)
	}
	return failures
}
