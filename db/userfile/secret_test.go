package userfile

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// The error names a missing file, but does not repeat a secret that was given in place of its path.
func TestReadSecret(t *testing.T) {
	random := strings.Repeat("Ab3", 14)
	for text, isShown := range map[string]bool{
		"token": true, "/nowhere/" + random + "/admin.pem": true, filepath.Join(t.TempDir(), random): true,
		"rsqld_ann.lee_" + random: false, random[:32]: false, random + "/b=": false, "/" + random: false,
		"-----BEGIN KEY-----\n" + random + ".pem": false,
	} {
		_, err := ReadSecret(text)
		if _, is := errors.AsType[*fs.PathError](err); !is || strings.Contains(err.Error(), text) != isShown {
			t.Errorf("%q: got %v, want it shown: %t", text, err, isShown)
		}
	}
}
