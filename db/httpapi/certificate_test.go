package httpapi

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A node does not start with a mistyped path of a certificate or key, and names both at once.
func TestMissingCertificateFiles(t *testing.T) {
	dir := t.TempDir()
	certificate, key := filepath.Join(dir, "site.crt"), filepath.Join(dir, "site.key")
	_, err := loadFiles(certificate, key, slog.New(slog.DiscardHandler))
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), certificate) || !strings.Contains(err.Error(), key) {
		t.Errorf("got %v", err)
	}
}

// Like chown, the repair leaves the modification times as they are.
func TestRepairedCertificateFiles(t *testing.T) {
	certificate, key := filepath.Join(t.TempDir(), "crt"), filepath.Join(t.TempDir(), "key")
	writeCertificate(t, certificate, key, "first")
	files, err := loadFiles(certificate, key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want string, warns bool) {
		t.Helper()
		at := time.Unix(1e9, 0)
		if err := errors.Join(os.Chtimes(certificate, at, at), os.Chtimes(key, at, at)); err != nil {
			t.Fatal(err)
		}
		name, warning := files.current().Leaf.Subject.CommonName, files.warning()
		if name != want || strings.Contains(warning, "cannot read") != warns {
			t.Errorf("got the certificate %s with the warning %q, want %s", name, warning, want)
		}
	}
	if err := os.Truncate(key, 0); err != nil {
		t.Fatal(err)
	}
	expect("first", true)
	writeCertificate(t, certificate, key, "second")
	expect("second", false)
}
