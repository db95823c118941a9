//go:build verify

package verify

import (
	"cmp"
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

// movedType matches the report of apidiff about a type that has become an alias for one in an internal package.
// Programs do not notice this as long as its members remain, which apidiff does not examine.
var movedType = regexp.MustCompile(`^- \.(/\S+)\.(\w+): changed from (\w+) to \S+/internal/\S+$`)

// ofMovedType matches the report about a constant or a field of such a type. The package of the old type is omitted if
// it is the same.
var ofMovedType = regexp.MustCompile(`^- \.(/[^.]+)\.(\S+): changed from (?:(\S+)\.)?(\w+) to (\S+/internal/\S+)$`)

// checkOfMoved reports whether a line of apidiff is about a constant or a field whose old type is an alias for its new
// one. It compares the value of a constant with that in a release.
func checkOfMoved(t *testing.T, source, line string) bool {
	match := ofMovedType.FindStringSubmatch(strings.TrimSpace(line))
	if match == nil {
		return false
	}
	path, name := module+match[1], match[2]
	if loadType(t, root, cmp.Or(match[3], path), match[4]).String() != match[5] {
		return false
	}
	if before, is := loadObject(t, source, path, name).(*types.Const); is {
		now, is := loadObject(t, root, path, name).(*types.Const)
		return is && now.Val().ExactString() == before.Val().ExactString()
	}
	return true
}

// checkMoved reports whether a line of apidiff is about a moved type, and then compares its members with those in a
// release.
func checkMoved(t *testing.T, source, line string) bool {
	// A signature with a moved type is reported with the same text twice. The type has a line of its own.
	if _, change, found := strings.Cut(strings.TrimSpace(line), ": changed from "); found {
		if from, to, _ := strings.Cut(change, " to "); from == to {
			return true
		}
	}
	match := movedType.FindStringSubmatch(strings.TrimSpace(line))
	if match == nil || match[2] != match[3] {
		return checkOfMoved(t, source, line)
	}
	checkMembers(t, source, typeName{module + match[1], match[2]})
	return true
}

// typeName names a type by the import path of its package.
type typeName struct{ path, name string }

// checkMembers compares the members of a type with those in a release.
func checkMembers(t *testing.T, source string, of typeName) {
	have := members(loadType(t, root, of.path, of.name))
	for _, member := range members(loadType(t, source, of.path, of.name)) {
		if !slices.Contains(have, member) {
			t.Errorf("the moved type %s.%s lacks: %s", of.path, of.name, member)
		}
	}
}

// internalAliases returns the exported types that a release already has as aliases for internal ones. apidiff reports
// their removal, but nothing about their members.
func internalAliases(t *testing.T, source string) (aliases []typeName) {
	list, err := release.Run(source, "go", "list", "-f", "{{.ImportPath}} {{.Imports}}", "./...")
	check(t, err)
	for line := range strings.Lines(list) {
		path, imports, _ := strings.Cut(line, " ")
		if strings.Contains(path, "/internal/") || !strings.Contains(imports, "/internal/") {
			continue
		}
		for _, name := range loadPackage(t, source, path).Scope().Names() {
			alias, is := loadObject(t, source, path, name).(*types.TypeName)
			if is && alias.Exported() && alias.IsAlias() && loadObject(t, root, path, name) != nil &&
				strings.Contains(types.Unalias(alias.Type()).String(), "/internal/") {
				aliases = append(aliases, typeName{path, name})
			}
		}
	}
	return aliases
}

func loadType(t *testing.T, source, path, name string) types.Type {
	return types.Unalias(loadObject(t, source, path, name).Type())
}

// loadedPackages contains the packages that loadPackage has read, by source and path. Only TestAPI uses it.
var loadedPackages = map[[2]string]*types.Package{}

// loadObject returns nil if the package does not have the name.
func loadObject(t *testing.T, source, path, name string) types.Object {
	return loadPackage(t, source, path).Scope().Lookup(name)
}

func loadPackage(t *testing.T, source, path string) *types.Package {
	key := [2]string{source, path}
	if loaded := loadedPackages[key]; loaded != nil {
		return loaded
	}
	loaded, err := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		file, err := release.Run(source, "go", "list", "-export", "-f", "{{.Export}}", path)
		if err != nil {
			return nil, err
		}
		return os.Open(strings.TrimSpace(file))
	}).Import(path)
	check(t, err)
	loadedPackages[key] = loaded
	return loaded
}

// members describes what a program can use of a type. The descriptions name no packages, because other types may have
// moved too.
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
			list = append(list, fmt.Sprintf("%s %s %v, variadic: %t",
				prefix, method.Obj().Name(), tuples, signature.Variadic()))
		}
	}
	return list
}
