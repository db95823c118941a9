//go:build verify

package verify

import (
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// forUsers matches a name in the packages for users, which may grow.
var forUsers = regexp.MustCompile(`^(db|db/control|db/driver|db/httpapi|db/rsqldtest|testcluster)(\.|$)`)

// addition matches the report of apidiff about a new name or package.
var addition = regexp.MustCompile(`^- (?:\./|package ` + regexp.QuoteMeta(module) + `/)(\S+): added$`)

// checkNewNames compares the names that the checkout adds to a release with the list of reasons. report is the full
// report of apidiff.
func checkNewNames(t *testing.T, source, report string) {
	unused := make(map[string]bool)
	for _, group := range reasons {
		if group.why == "" {
			t.Errorf("the names %s of %s have no reason", group.names, group.pkg)
		}
		for _, name := range strings.Fields(group.names) {
			unused[strings.TrimSuffix(group.pkg+"."+name, "..")] = true
		}
	}
	listed := maps.Clone(unused)
	for _, name := range newNames(t, source, report) {
		delete(unused, name)
		if !listed[name] && !forUsers.MatchString(name) {
			t.Errorf("%s is newly exported: unexport it, move it below internal/, or give the reason in reasons_test.go", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unused)) {
		t.Errorf("%s is not a new name: remove it from reasons_test.go", name)
	}
}

// newNames returns the new packages, and the new names in the forms db/x.Name and db/x.Type.Member.
func newNames(t *testing.T, source, report string) (names []string) {
	plain, moved := strings.NewReplacer("(*", "", ")", ""), internalAliases(t, source)
	for line := range strings.Lines(report) {
		line = strings.TrimSpace(line)
		if match := addition.FindStringSubmatch(line); match != nil {
			names = append(names, plain.Replace(match[1]))
		}
		if match := movedType.FindStringSubmatch(line); match != nil && match[2] == match[3] {
			moved = append(moved, typeName{module + match[1], match[2]})
		}
	}
	for _, m := range moved {
		if m.path == module+"/db/engine" {
			continue // it promises no member after 0.7.0, so its internal types may grow
		}
		before := memberNames(loadType(t, source, m.path, m.name))
		for _, member := range memberNames(loadType(t, root, m.path, m.name)) {
			if !slices.Contains(before, member) {
				names = append(names, strings.TrimPrefix(m.path, module+"/")+"."+m.name+"."+member)
			}
		}
	}
	return names
}

// memberNames returns the exported fields and methods of a type.
func memberNames(of types.Type) (names []string) {
	if structure, is := of.Underlying().(*types.Struct); is {
		for field := range structure.Fields() {
			if field.Exported() {
				names = append(names, field.Name())
			}
		}
	}
	if !types.IsInterface(of) {
		of = types.NewPointer(of)
	}
	for method := range types.NewMethodSet(of).Methods() {
		if method.Obj().Exported() {
			names = append(names, method.Obj().Name())
		}
	}
	return names
}
