//go:build unix

package cli

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestKeepingOwners(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can create the files of another user")
	}
	const service = 65534
	data, outside := t.TempDir(), writeFile(t, t.TempDir(), "outside", "")
	in := func(name string) string { return filepath.Join(data, name) }
	writeFile(t, data, "private", "")
	if err := errors.Join(os.Chown(data, service, service), os.Chown(writeFile(t, data, "node.json", ""), service, service)); err != nil {
		t.Fatal(err)
	}
	empty := t.TempDir()
	start, _ := startCommand().flags()
	if err := errors.Join(os.Chown(empty, service, service), start.Set("data", empty)); err != nil {
		t.Fatal(err)
	}
	if got := nodeDirectories(start, nil); !slices.Equal(got, []string{empty}) {
		t.Errorf("for a new node in the directory of a service: %q", got)
	}
	flags, _ := recoverCommand().flags()
	failure := errors.New("half way")
	err := keepingOwners(nodeDirectories(flags, []string{data}), func() error {
		return cmp.Or(os.Rename(writeFile(t, data, "next", ""), in("node.json")), os.MkdirAll(in("a/b"), 0o700),
			os.Link(outside, in("hard")), os.Symlink(outside, in("soft")), failure)
	})
	if err != failure {
		t.Fatal(err)
	}
	for name, wantRoot := range map[string]bool{"node.json": false, "a/b": false, "private": true, "hard": true, "soft": true} {
		if info, err := os.Stat(in(name)); err != nil || belongsToRoot(info) != wantRoot {
			t.Errorf("%s: %v, or it belongs to root: %v", name, err, !wantRoot)
		}
	}
}
