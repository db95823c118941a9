//go:build verify

package verify

import (
	"errors"
	"go/build"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

var (
	constraint  = regexp.MustCompile(`(?m)^//go:build (.*)`)
	tagName     = regexp.MustCompile(`\w+`)
	staticcheck = regexp.MustCompile(`(?m)^STATICCHECK := (\S+)`)
	// systems are tried in this order for a file. systemTags select a system and not a kind of test.
	systems    = []string{runtime.GOOS, "linux", "darwin", "windows", "freebsd"}
	systemTags = append([]string{"unix", "cgo"}, systems...)
)

// files returns the files of the checkout that match a pattern, including those that are not committed yet.
func files(t *testing.T, pattern string) []string {
	t.Helper()
	list, err := release.Run(root, "git", "ls-files", "--cached", "--others", "--exclude-standard", pattern)
	check(t, err)
	return slices.DeleteFunc(strings.Fields(list), func(name string) bool {
		_, err := os.Stat(filepath.Join(root, name))
		return errors.Is(err, fs.ErrNotExist) || strings.Contains(name, "/testdata/")
	})
}

func TestModulesAreTidy(t *testing.T) {
	for _, name := range files(t, "*go.mod") {
		if _, err := release.Run(filepath.Join(root, path.Dir(name)), "go", "mod", "tidy", "-diff"); err != nil {
			t.Errorf("%s needs `make tidy`: %.1000v", name, err)
		}
	}
}

// variant is a way to compile the files of a module.
type variant struct{ module, system, tag string }

// variantOf returns a variant that compiles a file.
func variantOf(t *testing.T, name string, modules []string) variant {
	v := variant{module: path.Dir(name)}
	for !slices.Contains(modules, path.Join(v.module, "go.mod")) {
		v.module = path.Dir(v.module)
	}
	source, err := os.ReadFile(filepath.Join(root, name))
	check(t, err)
	tags := []string{""}
	if match := constraint.FindSubmatch(source); match != nil {
		tags = append(tags, slices.DeleteFunc(tagName.FindAllString(string(match[1]), -1), func(tag string) bool { return slices.Contains(systemTags, tag) })...)
	}
	for _, v.system = range systems {
		for _, v.tag = range tags {
			context := build.Default
			context.GOOS, context.BuildTags, context.CgoEnabled = v.system, []string{v.tag}, false
			matches, err := context.MatchFile(filepath.Join(root, path.Dir(name)), path.Base(name))
			if check(t, err); matches {
				return v
			}
		}
	}
	t.Fatalf("no system with at most one build tag compiles %s", name)
	return v
}

// TestSource runs vet, which also checks types, on all modules with all build tags. For files that are newer than the first release
// with a lasting API, it also runs staticcheck, and covers other systems. `make cross` covers the other systems completely.
func TestSource(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	check(t, err)
	tool := install(t, string(staticcheck.FindSubmatch(makefile)[1]))
	list, err := release.Run(root, "git", "ls-tree", "-r", "--name-only", release.All[slices.IndexFunc(release.All, withClients)].Commit)
	check(t, err)
	released, modules := strings.Fields(list), files(t, "*go.mod")
	all, added := map[variant][]string{}, map[variant][]string{}
	for _, name := range files(t, "*.go") {
		v, isNew := variantOf(t, name, modules), !slices.Contains(released, name)
		if isNew {
			added[v] = append(added[v], name)
		}
		if isNew || v.system == runtime.GOOS {
			all[v] = append(all[v], name)
		}
	}
	for _, v := range slices.SortedFunc(maps.Keys(all), func(a, b variant) int { return strings.Compare(a.String(), b.String()) }) {
		t.Run(v.String(), func(t *testing.T) {
			if v.vet(t, all[v]); len(added[v]) > 0 {
				v.staticcheck(t, tool, added[v])
			}
		})
	}
}

func (v variant) String() string { return strings.Trim(v.module+","+v.system+","+v.tag, ".,") }

// run runs a tool on the packages of some files.
func (v variant) run(names []string, tool string, args ...string) (string, error) {
	args = append(args, "-tags="+v.tag)
	for _, name := range names {
		if dir := filepath.Join(root, path.Dir(name)); !slices.Contains(args, dir) {
			args = append(args, dir)
		}
	}
	return execute(filepath.Join(root, v.module), []string{"GOOS=" + v.system}, tool, args...)
}

func (v variant) vet(t *testing.T, names []string) {
	groups := map[bool][]string{}
	for _, name := range names {
		holdsCPointers := path.Dir(name) == "db/sqlite" // as uintptr, which the check unsafeptr cannot follow
		groups[holdsCPointers] = append(groups[holdsCPointers], name)
	}
	for holdsCPointers, names := range groups {
		args := []string{"vet"}
		if holdsCPointers {
			args = append(args, "-unsafeptr=false")
		}
		if _, err := v.run(names, "go", args...); err != nil {
			t.Error(err)
		}
	}
}

// staticcheck reports the findings in some files. The other files of their packages may be used only by other variants.
func (v variant) staticcheck(t *testing.T, tool string, names []string) {
	findings, err := v.run(names, tool)
	if exit, is := errors.AsType[*exec.ExitError](err); err != nil && (!is || exit.ExitCode() != 1 || findings == "") {
		t.Fatal(err)
	}
	for line := range strings.Lines(findings) {
		if name, _, _ := strings.Cut(line, ":"); slices.Contains(names, path.Join(v.module, name)) || strings.Contains(line, "(compile)") {
			t.Error(strings.TrimSpace(line))
		}
	}
}
