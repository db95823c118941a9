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

// changedType matches a report that a name has another type. apidiff omits the path of types in the name's own package.
var changedType = regexp.MustCompile(`^- \.(/[^.]+)\.(\S+): changed from (.+) to (.+)$`)

// namedType matches an exported name in the text of a type, with the path of its package.
var namedType = regexp.MustCompile(`(?:([\w./]+)\.)?\b([A-Z]\w*)`)

// checkMoved reports whether a line of apidiff says only that types have moved. It then compares the members of a moved
// type, and the value of a constant, with those in a release.
func checkMoved(t *testing.T, source, line string) bool {
	line = strings.TrimSpace(line)
	match := changedType.FindStringSubmatch(line)
	if match == nil {
		return false
	}
	path, name := module+match[1], match[2]
	if withoutAliases(t, source, path, match[3]) != withoutAliases(t, source, path, match[4]) {
		return false
	}
	switch before := loadObject(t, source, path, name).(type) {
	case *types.TypeName:
		checkMembers(t, source, typeName{path, name})
	case *types.Const:
		now, is := loadObject(t, root, path, name).(*types.Const)
		return is && now.Val().ExactString() == before.Val().ExactString()
	}
	return true
}

// withoutAliases replaces each name in the text of a type by that of its definition in the checkout. path is that of
// the names which have none.
func withoutAliases(t *testing.T, source, path, text string) string {
	return namedType.ReplaceAllStringFunc(text, func(name string) string {
		match := namedType.FindStringSubmatch(name)
		switch path := cmp.Or(match[1], path); {
		case !strings.HasPrefix(path, module):
		case strings.Contains(path, "/internal/"): // programs know it only by an alias, so it may move again
			for _, alias := range internalAliases(t, source) {
				if loadType(t, source, alias.path, alias.name).String() == name {
					return loadType(t, root, alias.path, alias.name).String()
				}
			}
		default:
			if now, is := loadObject(t, root, path, match[2]).(*types.TypeName); is {
				return types.Unalias(now.Type()).String()
			}
		}
		return name
	})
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
	if aliases, isKnown := aliasesOf[source]; isKnown {
		return aliases
	}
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
	aliasesOf[source] = aliases
	return aliases
}

// aliasesOf contains the results of internalAliases. Only TestAPI uses it.
var aliasesOf = map[string][]typeName{}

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
