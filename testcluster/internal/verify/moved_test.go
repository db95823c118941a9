//go:build verify

package verify

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/release"
)

// movedType matches the report of apidiff about a type that has become an alias for one in an internal package. Programs do not
// notice this as long as its members remain, which apidiff does not examine.
var movedType = regexp.MustCompile(`^- \.(/\S+)\.(\w+): changed from (\w+) to \S+/internal/\S+$`)

// checkMoved reports whether a line of apidiff is about a moved type, and then compares its members with those in a release.
func checkMoved(t *testing.T, source, line string) bool {
	// A signature with a moved type is reported with the same text twice. The type has a line of its own.
	if _, change, found := strings.Cut(strings.TrimSpace(line), ": changed from "); found {
		if from, to, _ := strings.Cut(change, " to "); from == to {
			return true
		}
	}
	match := movedType.FindStringSubmatch(strings.TrimSpace(line))
	if match == nil || match[2] != match[3] {
		return false
	}
	path, name := module+match[1], match[2]
	have := members(loadType(t, root, path, name))
	for _, member := range members(loadType(t, source, path, name)) {
		if !slices.Contains(have, member) {
			t.Errorf("the moved type %s.%s lacks: %s", path, name, member)
		}
	}
	return true
}

func loadType(t *testing.T, source, path, name string) types.Type {
	loaded, err := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		file, err := release.Run(source, "go", "list", "-export", "-f", "{{.Export}}", path)
		if err != nil {
			return nil, err
		}
		return os.Open(strings.TrimSpace(file))
	}).Import(path)
	check(t, err)
	return types.Unalias(loaded.Scope().Lookup(name).Type())
}

// members describes what a program can use of a type. The descriptions name no packages, because other types may have moved too.
func members(of types.Type) (list []string) {
	text := func(t types.Type) string { return types.TypeString(t, func(*types.Package) string { return "" }) }
	if types.Comparable(of) {
		list = append(list, "comparison with ==")
	}
	if structure, is := of.Underlying().(*types.Struct); is {
		for field := range structure.Fields() {
			if field.Exported() {
				list = append(list, "field "+field.Name()+" "+text(field.Type()))
			}
		}
	} else {
		list = append(list, "underlying type "+text(of.Underlying()))
	}
	for prefix, receiver := range map[string]types.Type{"method": of, "method of the pointer": types.NewPointer(of)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			if !method.Obj().Exported() {
				continue
			}
			signature := method.Type().(*types.Signature)
			var tuples [2][]string
			for i, tuple := range []*types.Tuple{signature.Params(), signature.Results()} {
				for variable := range tuple.Variables() {
					tuples[i] = append(tuples[i], text(variable.Type()))
				}
			}
			list = append(list, fmt.Sprintf("%s %s %v, variadic: %t", prefix, method.Obj().Name(), tuples, signature.Variadic()))
		}
	}
	return list
}
