package check_test

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// maxImage is the maximum compressed size of the image for one architecture, in bytes.
const maxImage = 30 << 20

// TestFingerprint proves that the programs for linux/amd64 and linux/arm64 have different fingerprints, which keep their nodes
// out of one cluster.
func TestFingerprint(t *testing.T) {
	fingerprint := func(command ...string) string {
		out := run(t, command[0], append(command[1:], "version")...)
		_, after, found := strings.Cut(out, "execution fingerprint ")
		if !found || after == "" {
			t.Fatalf("%v prints %q", command, out)
		}
		return after
	}
	amd := fingerprint(released(t, "rsqld_linux_amd64*/rsqld"))
	arm := fingerprint("qemu-aarch64", released(t, "rsqld_linux_arm64*/rsqld"))
	if amd == arm {
		t.Errorf("the fingerprint is %s on both linux/amd64 and linux/arm64", amd)
	}
}

// TestImageSize proves that no layer of the image is too large.
func TestImageSize(t *testing.T) {
	file, err := os.Open(released(t, "rsqld_*_image.tar"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	largest := int64(0)
	for archive := tar.NewReader(file); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		largest = max(largest, header.Size)
	}
	t.Logf("the largest layer has %d bytes", largest)
	if largest == 0 || largest > maxImage {
		t.Errorf("the largest layer has %d bytes, want at most %d", largest, maxImage)
	}
}

// TestNotices proves that archives and packages contain the licences of the linked code.
func TestNotices(t *testing.T) {
	for pattern, list := range map[string][]string{
		"*_darwin_arm64.tar.gz": {"tar", "-tf"}, "*_amd64.deb": {"dpkg-deb", "--contents"}, "*_amd64.rpm": {"rpm", "-qlp"},
	} {
		if !strings.Contains(run(t, list[0], list[1], released(t, pattern)), "NOTICES.txt") {
			t.Errorf("%s lacks NOTICES.txt", pattern)
		}
	}
}

// TestChecksums proves that the list of checksums contains every file of the release, with its checksum.
func TestChecksums(t *testing.T) {
	list := released(t, "rsqld_*_checksums.txt")
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	for _, pattern := range []string{"*.tar.gz", "*.zip", "*.deb", "*.rpm", "*_image.tar", "*.cdx.json", "compose.yaml", "kubernetes.yaml"} {
		files, err := filepath.Glob(filepath.Join(release, pattern))
		if err != nil || len(files) == 0 {
			t.Errorf("the release contains no %s, %v", pattern, err)
		}
		for _, file := range files {
			if !strings.Contains(string(text), "  "+filepath.Base(file)+"\n") {
				t.Errorf("no checksum of %s", file)
			}
		}
	}
	run(t, "sh", "-c", "cd "+release+" && sha256sum --check --strict --quiet "+filepath.Base(list))
}
