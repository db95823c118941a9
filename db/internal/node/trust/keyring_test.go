package trust

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/rsqld/rsqld/transport/identity"
)

// Health and status contain a warning when less than a third of the lifetime of the node's certificate is left.
func TestCertificateWarning(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		age  time.Duration // of a certificate with a lifetime of 90 days
		want string
	}{
		{0, ""},
		{59 * day, ""},
		{61 * day, "the certificate of this node expires in 28 days and could not be renewed: see its log"},
		{91 * day, "the certificate of this node has expired and could not be renewed: see its log"},
	} {
		kr, made := new(Keyring), time.Now().Add(-test.age)
		leaf := &x509.Certificate{NotBefore: made.Add(-identity.Backdate), NotAfter: made.Add(90 * day)}
		kr.identity.Store(&identity.Identity{Certificate: tls.Certificate{Leaf: leaf}})
		if got := kr.Warning(); got != test.want {
			t.Errorf("after %v: got %q, want %q", test.age, got, test.want)
		}
	}
}
