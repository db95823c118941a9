package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// noticeName matches the files that a licence may require in a distribution.
var noticeName = regexp.MustCompile(`(?i)(^|[-_])(licen[cs]e|copying|copyright|notice|patents)([-_.]|$)`)

// linked is a package of a program, as go list describes it.
type linked struct {
	ImportPath, Dir string
	Standard        bool
	Module          struct{ Path, Dir string }
}

// notices prints the licences of all packages that the program in a directory links on any released system. It fails
// if a package has none.
func notices(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: run notices DIRECTORY")
	}
	files := map[string]string{}
	for _, system := range []string{"linux", "darwin", "windows"} {
		list := command(args[0], "go", "list", "-deps", "-json=ImportPath,Dir,Standard,Module", ".")
		list.Env = append(list.Environ(), "GOOS="+system)
		packages, err := list.Output()
		if err != nil {
			return fmt.Errorf("listing the packages for %s: %w", system, err)
		}
		for decoder := json.NewDecoder(bytes.NewReader(packages)); decoder.More(); {
			var p linked
			if err := decoder.Decode(&p); err != nil {
				return err
			}
			if err := p.addNotices(files); err != nil {
				return err
			}
		}
	}
	text := []byte("rsqld contains code and data under these licences.\n")
	for _, title := range slices.Sorted(maps.Keys(files)) {
		notice, err := os.ReadFile(files[title])
		if err != nil {
			return err
		}
		text = fmt.Appendf(text, "\n==== %s\n\n%s\n", title, bytes.TrimSpace(notice))
	}
	_, err := os.Stdout.Write(text)
	return err
}

// addNotices stores, by their titles, the paths of the notices in the directory of the package and above it in its
// module. Copied code and tables have their own notices below the root.
func (p linked) addNotices(files map[string]string) error {
	module, root := p.Module.Path, p.Module.Dir
	if p.Standard {
		module, root = "Go", strings.TrimSuffix(p.Dir, filepath.FromSlash("/src/"+p.ImportPath))
	} else if root == "" { // the module is vendored
		root = strings.TrimSuffix(p.Dir, filepath.FromSlash(strings.TrimPrefix(p.ImportPath, module)))
	}
	// Nested modules have the licence of the checkout. Debian removes Go's own, which golang.org/x/sys repeats.
	found := p.Standard || strings.HasPrefix(module, "github.com/rsqld/rsqld/")
	for dir := p.Dir; strings.HasPrefix(dir, root); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if name := entry.Name(); !entry.IsDir() && path.Ext(name) != ".go" && noticeName.MatchString(name) {
				file := filepath.Join(dir, name)
				files[module+filepath.ToSlash(file[len(root):])], found = file, true
			}
		}
	}
	if !found {
		return fmt.Errorf("%s has no licence file in %s: it must not be distributed without one", p.ImportPath, root)
	}
	return nil
}
