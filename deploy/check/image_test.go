package check_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// image runs bin/rsqld as the Containerfile describes it, in root directories that share one hosts file. It needs
// neither a release nor root.
type image struct {
	dir       string
	env, args []string
}

func newImage(t *testing.T) image {
	i := image{dir: t.TempDir()}
	for line := range strings.Lines(read(t, "../Containerfile")) {
		if variables, is := strings.CutPrefix(line, "ENV "); is {
			i.env = strings.Fields(variables)
		} else if args, is := strings.CutPrefix(line, "CMD "); is {
			must(t, json.Unmarshal([]byte(args), &i.args))
		}
	}
	must(t, os.WriteFile(filepath.Join(i.dir, "rsqld"), []byte(read(t, "../../bin/rsqld")), 0o755))
	must(t, i.setHosts(""))
	return i
}

// setHosts changes the names in all roots. Processes cache them for some seconds.
func (i image) setHosts(hosts string) error {
	return os.WriteFile(filepath.Join(i.dir, "hosts"), []byte(hosts), 0o644)
}

// unpack creates a root directory.
func (i image) unpack() (root string, err error) {
	if root, err = os.MkdirTemp(i.dir, "root"); err != nil {
		return "", err
	}
	for _, dir := range []string{"usr/bin", "etc", "tmp", "var/lib"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			return "", err
		}
	}
	for _, file := range []string{"usr/bin/rsqld", "etc/hosts"} {
		if err := os.Link(filepath.Join(i.dir, filepath.Base(file)), filepath.Join(root, file)); err != nil {
			return "", err
		}
	}
	return root, nil
}

// command returns a process in a root. Without args, it has those of the image.
func (i image) command(root string, env []string, args ...string) *exec.Cmd {
	if len(args) == 0 {
		args = i.args
	}
	cmd := exec.Command("/usr/bin/rsqld", args...)
	cmd.Dir, cmd.Env = "/", slices.Concat(i.env, env)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Chroot: root, Cloneflags: syscall.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 65532, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 65532, HostID: os.Getgid(), Size: 1}},
	}
	return cmd
}
