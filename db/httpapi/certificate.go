package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/userfile"
)

// certificateFiles is a certificate in files, which are read again when they change.
type certificateFiles struct {
	certificate, key string
	log              *slog.Logger

	mu      sync.Mutex // guards the fields below
	loaded  tls.Certificate
	changed [2]time.Time // modification times of the files that are in use
	failed  error        // why the files are not in use, or nil
}

// loadFiles reads a certificate and its key. The result is nil if no files are given.
func loadFiles(certificate, key string, log *slog.Logger) (*certificateFiles, error) {
	if certificate == "" && key == "" {
		return nil, nil
	}
	if certificate == "" || key == "" {
		return nil, errors.New("a certificate needs its key: use --http-cert and --http-key together")
	}
	f := &certificateFiles{certificate: certificate, key: key, log: log}
	if err := f.load(); err != nil {
		return nil, fmt.Errorf("reading the certificate for HTTPS: %w", err)
	}
	return f, nil
}

// load reads the files if they have changed since they were loaded. A failure is not remembered,
// because its repair, such as a new owner, need not change a modification time.
func (f *certificateFiles) load() error {
	var changed [2]time.Time
	var missing error
	for i, name := range []string{f.certificate, f.key} {
		info, err := os.Stat(name)
		if err != nil {
			missing = errors.Join(missing, userfile.HideSecret(err))
			continue
		}
		changed[i] = info.ModTime()
	}
	if missing != nil || changed == f.changed {
		return missing
	}
	certificate, err := userfile.ReadFile(f.certificate)
	if err != nil {
		return err
	}
	key, err := userfile.ReadFile(f.key)
	if err != nil {
		return err
	}
	loaded, err := tls.X509KeyPair(certificate, key)
	if err == nil && loaded.Leaf == nil { // with GODEBUG=x509keypairleaf=0
		loaded.Leaf, err = x509.ParseCertificate(loaded.Certificate[0])
	}
	if err != nil {
		return fmt.Errorf("%s and %s: %w", f.certificate, f.key, err)
	}
	f.loaded, f.changed = loaded, changed
	return nil
}

// current returns the certificate in the files. If they are not usable, it returns the previous one.
func (f *certificateFiles) current() *tls.Certificate {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.load()
	if err != nil && (f.failed == nil || err.Error() != f.failed.Error()) {
		f.log.Error("the certificate for HTTPS cannot be read, and the previous one remains in use", "err", err)
	}
	f.failed = err
	loaded := f.loaded
	return &loaded
}

// filesKey is the key of the server's *certificateFiles in the context of a request.
type filesKey struct{}

// isCertified reports whether the certificate that the operator has given to the server is valid for a request's host.
func isCertified(r *http.Request) bool {
	f, _ := r.Context().Value(filesKey{}).(*certificateFiles)
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.loaded.Leaf != nil && f.loaded.Leaf.VerifyHostname(hostName(r.Host)) == nil
}
