package trust

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/identity"
)

// A certificate that a node has signed in 1970 ends the pause soon after the clock was set.
func TestPauseNoticesClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kp := New(Config{Keyring: NewKeyring(KeyringConfig{})})
		for signed, want := range map[time.Time]time.Duration{time.Now(): time.Minute, time.Unix(0, 0): time.Second} {
			leaf := &x509.Certificate{NotBefore: signed, NotAfter: signed.Add(identity.NodeValidity)}
			kp.keyring.identity.Store(&identity.Identity{Certificate: tls.Certificate{Leaf: leaf}})
			began := time.Now()
			if !kp.pause(t.Context(), time.Minute) || time.Since(began) != want {
				t.Errorf("signed at %v: the pause took %v, want %v", signed, time.Since(began), want)
			}
		}
	})
}
