package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/userfile"
)

// A node usually runs as a user of its own, and operators run commands as root. What such a command creates in a node's
// directories gets the owner of its directory, or the node could not use it.

// nodeDirectories returns the data directories and the archives that a command line names.
func nodeDirectories(flags *pflag.FlagSet, args []string) (dirs []string) {
	texts := slices.Clone(args)
	flags.VisitAll(func(flag *pflag.Flag) {
		text := flag.Value.String()
		if list, is := flag.Value.(pflag.SliceValue); is {
			texts = append(texts, list.GetSlice()...)
		} else if flag.Name == "data" && text != "" && (flags.Name() == "archive" || awaitsNode(text)) {
			dirs = append(dirs, userfile.Joinable(text)) // the command creates a node
		} else if text != "" {
			texts = append(texts, text)
		}
	})
	for _, text := range texts {
		if u, err := url.Parse(text); err == nil && u.Scheme == "file" && len(u.Path) > 1 {
			dirs = append(dirs, u.Path)
		}
		for _, dir := range []string{datadir.Locate(text), filepath.Dir(userfile.Joinable(text))} {
			// A node that has always run as root keeps its keys to itself, whoever owns the directory.
			if info, err := os.Stat(filepath.Join(dir, "node.json")); err == nil && !belongsToRoot(info) {
				dirs = append(dirs, dir)
			}
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// awaitsNode reports whether a directory without a node is private to another user, as that of a service is.
func awaitsNode(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && !belongsToRoot(info) && info.Mode().Perm()&0o022 == 0 && !hasNode(dir)
}

// keepingOwners runs a command, and then hands over the files that it has created as root in some directories.
func keepingOwners(dirs []string, run func() error) error {
	earlier := make(map[string]bool)
	for _, dir := range dirs {
		err := eachOfRoot(dir, func(_ *os.Root, name string) error {
			earlier[filepath.Join(dir, name)] = true
			return nil
		})
		if err != nil {
			return fmt.Errorf("reading the owners of the files in %s: %w", dir, err)
		}
	}
	result := run()
	for _, dir := range dirs {
		err := eachOfRoot(dir, func(root *os.Root, name string) error {
			if earlier[filepath.Join(dir, name)] {
				return nil
			}
			parent, err := os.Stat(filepath.Join(root.Name(), name, ".."))
			if err != nil || belongsToRoot(parent) {
				return err
			}
			return handOver(root, name, parent)
		})
		if err != nil {
			result = errors.Join(result, fmt.Errorf("new files in %s belong to root, so a node may be unable to use "+
				"them: correct that with chown -R (%w)", dir, err))
		}
	}
	return result
}

// eachOfRoot visits what belongs to root in a directory, parents first. It follows no link out of the directory, and
// ignores files that a running node deletes meanwhile.
func eachOfRoot(dir string, visit func(root *os.Root, name string) error) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil // the command reports it, or creates the directory
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, _ error) error {
		info, err := root.Lstat(name)
		if err != nil || !belongsToRoot(info) { // a damaged disk must not keep inspect from running
			return nil
		}
		if err := visit(root, name); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}
