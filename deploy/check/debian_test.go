package check_test

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

var packages = flag.String("packages", release, "the directory with the Debian package")

const (
	// suite is the release of Debian. Its systemd boots with both versions of control groups.
	suite = "bookworm"
	// debian is an archive of a new root of Debian with systemd, which is kept for the next test. It is not a
	// directory, because `make release` hashes all files of the clone.
	debian = "../../bin/debian-" + suite + ".tar"
	// releasedPackage is built by `make debian`.
	releasedPackage = "../../bin/rsqld_0.12.0.deb"
)

// service runs a script after an ordinary boot, and ends the container.
const service = `[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=exit
FailureAction=exit

[Service]
Type=oneshot
ExecStart=/bin/sh /check.sh
ExecStopPost=/bin/sh -c 'journalctl --unit rsqld --lines 40 >/journal.log'
StandardOutput=append:/check.log
StandardError=inherit
`

// TestDebian runs the scripts in testdata/debian in new roots of Debian, which systemd boots without a network.
func TestDebian(t *testing.T) {
	if os.Getuid() != 0 {
		t.Fatal("booting a root of Debian needs root: run `make debian SUDO=sudo`")
	}
	need(t, "debian", "debootstrap", "systemd-nspawn")
	if _, err := os.Stat(debian); err != nil {
		root := filepath.Join(t.TempDir(), "root")
		run(t, "debootstrap", "--variant=minbase", "--include=systemd,dbus", suite, root)
		run(t, "tar", "--create", "--file="+debian+".partial", "--directory="+root, ".")
		must(t, os.Rename(debian+".partial", debian))
	}
	t.Run("install", func(t *testing.T) { boot(t, newRoot(t), "install.sh") })
	t.Run("upgrade", func(t *testing.T) {
		root := newRoot(t)
		boot(t, root, "upgrade.sh")
		boot(t, root, "unmounted.sh")
	})
}

// newRoot returns a root of Debian with the files that the scripts need.
func newRoot(t *testing.T) string {
	root := filepath.Join(t.TempDir(), "db1")
	must(t, os.Mkdir(root, 0o755))
	run(t, "tar", "--extract", "--preserve-permissions", "--file="+debian, "--directory="+root)
	permission := regexp.MustCompile("ReadWritePaths=[^`]+").FindString(read(t, "../../docs/archive.md"))
	if permission == "" {
		t.Fatal("docs/archive.md does not mention ReadWritePaths")
	}
	for name, content := range map[string]string{
		"new.deb":                          read(t, built(t, *packages, "rsqld_*_"+runtime.GOARCH+".deb")),
		"released.deb":                     read(t, releasedPackage),
		"archive.conf":                     "[Service]\n" + permission + "\n",
		"etc/systemd/system/check.service": service,
		"etc/hosts":                        "127.0.0.1 localhost db1\n",
		"etc/hostname":                     "db1\n",
	} {
		must(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
	}
	return root
}

// boot boots a root, and fails the test unless a script runs to its end.
func boot(t *testing.T, root, script string) {
	t.Helper()
	commands := read(t, "testdata/debian/common.sh") + read(t, "testdata/debian/"+script) + "echo passed\n"
	for name, content := range map[string]string{"check.sh": commands, "check.log": "", "journal.log": ""} {
		must(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--private-network",
		"--resolv-conf=off", "--link-journal=no", "--directory="+root, "--", "--unit=check.service")
	// SIGKILL would leave the container running.
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, time.Minute
	console, err := cmd.CombinedOutput()
	if log := read(t, filepath.Join(root, "check.log")); err != nil || !strings.HasSuffix(log, "\npassed\n") {
		t.Fatalf("%s: %v\n--- console\n%s\n--- journal\n%s\n--- script\n%s", script, err,
			tail(string(console)), read(t, filepath.Join(root, "journal.log")), tail(log))
	}
}

// TestRPM proves that the RPM package contains the same files as the Debian package, and correct digests.
func TestRPM(t *testing.T) {
	rpm := released(t, "rsqld_*_amd64.rpm")
	run(t, "rpm", "--checksig", "--nosignature", rpm)
	files := run(t, "sh", "-c", "rpm --query --list --package "+rpm+" | sort")
	if want := run(t, "sh", "-c", "dpkg --contents "+released(t, "rsqld_*_amd64.deb")+` | sed -n 's/^-.* \.\//\//p' | sort`); files != want {
		t.Errorf("the RPM package contains\n%s\nand the Debian package\n%s", files, want)
	}
}
