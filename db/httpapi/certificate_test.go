package httpapi

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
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
