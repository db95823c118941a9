package check_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// debian is an archive of a new root of Debian with systemd, which is kept for the next test. It is not a directory, because
// `make release` hashes all files of the clone.
const debian = "../../bin/debian.tar"

// script runs as a service in the booted root. The secret is read as docs/install.md describes.
const script = `set -ex
systemctl show --property=UnitFileState,ActiveState rsqld
systemd-analyze verify rsqld.service
systemctl start rsqld                                       # without a configuration, it creates no cluster
until systemctl is-failed --quiet rsqld; do sleep 0.1; done
systemctl show --property=ExecMainStatus,NRestarts rsqld
echo "RSQLD_JOIN=db1:4001
RSQLD_JOIN_SECRET=` + secret + `" >>/etc/rsqld/rsqld.env
systemctl enable --now rsqld
set -a; . /etc/rsqld/rsqld.env; set +a
until rsqld init db1:4001; do sleep 0.1; done               # the node may not listen yet
export RSQLD_CRED=/var/lib/rsqld/admin.pem
rsqld sql -c "create table city(name text); insert into city values('Lima')"
systemctl restart rsqld
until rsqld health; do sleep 0.1; done
rsqld sql --format list -c "select name from city"
stat --format='%U %a %n' /var/lib/rsqld /var/lib/rsqld/admin.pem /etc/rsqld/rsqld.env
dpkg --remove rsqld
! systemctl is-active rsqld
test -e /var/lib/rsqld/node.json
echo passed
`

// service ends the container with the result of the script.
const service = `[Unit]
SuccessAction=exit
FailureAction=exit

[Service]
Type=oneshot
ExecStart=/bin/sh /check.sh
StandardOutput=file:/check.log
StandardError=inherit
`

// TestDebian proves that the Debian package can be installed in a new root, and that systemd then runs a node with the
// restrictions of the unit.
func TestDebian(t *testing.T) {
	root := filepath.Join(t.TempDir(), "db1")
	if _, err := os.Stat(debian); err != nil {
		run(t, "debootstrap", "--variant=minbase", "--include=systemd", "stable", root)
		run(t, "tar", "--create", "--file="+debian+".partial", "--directory="+root, ".")
		run(t, "mv", debian+".partial", debian)
	} else {
		run(t, "mkdir", root)
		run(t, "tar", "--extract", "--preserve-permissions", "--file="+debian, "--directory="+root)
	}
	run(t, "cp", released(t, "rsqld_*_amd64.deb"), filepath.Join(root, "rsqld.deb"))
	run(t, "chroot", root, "dpkg", "--install", "/rsqld.deb")
	for name, content := range map[string]string{"check.sh": script, "etc/systemd/system/check.service": service, "etc/hosts": "127.0.0.1 db1\n", "etc/hostname": "db1\n"} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	boot := exec.CommandContext(t.Context(), "systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--private-network", "--resolv-conf=off",
		"--directory="+root, "--", "--unit=check.service")
	console, failed := boot.CombinedOutput()
	log, err := os.ReadFile(filepath.Join(root, "check.log"))
	if failed != nil || err != nil || !strings.HasSuffix(string(log), "\npassed\n") {
		t.Fatalf("%v, %v\n%s\n%s", failed, err, log, console)
	}
	for _, want := range []string{"UnitFileState=disabled", "NRestarts=0\nExecMainStatus=2", "\nLima\n", "rsqld 700 /var/lib/rsqld\n", "rsqld 600 /var/lib/rsqld/admin.pem\n",
		"root 600 /etc/rsqld/rsqld.env\n"} {
		if !strings.Contains(string(log), want) {
			t.Errorf("the output lacks %q:\n%s", want, log)
		}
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
