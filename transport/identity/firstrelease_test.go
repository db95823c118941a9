package identity

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

// The admin.pem of the first release is a certificate of the user admin with the index 0, and has no rights of its own.
func TestFirstAdmin(t *testing.T) {
	w := newWorld(t)
	certificate := func(name string) *tls.Config {
		return clientTLS(ProtocolSQL, only(w.authority), forge(t, w.authority, func(c *x509.Certificate) {
			c.URIs[0], c.NotAfter = clientURI(w.authority.Cluster, name, "role=admin"), time.Now().Add(clientValidity)
		}))
	}
	state, _, err, _ := handshake(t, w.one.ServerTLS(), certificate("admin"))
	if err != nil {
		t.Fatal(err)
	}
	if who := must(PrincipalOf(state))(t); who != (Principal{Name: "admin"}) {
		t.Errorf("the holder is %+v", who)
	}
	if _, _, err, _ := handshake(t, w.one.ServerTLS(), certificate("eve")); err == nil {
		t.Error("another name is accepted")
	}
}

// A client that knows only the authority of the first release, which limits the length of chains, follows the bridge.
func TestBridgeFromFirstAuthority(t *testing.T) {
	w := newWorld(t)
	limited := *w.authority.Certificate
	limited.MaxPathLen, limited.MaxPathLenZero = 0, true
	next, both, err := w.authority.Successor()
	if err != nil {
		t.Fatal(err)
	}
	chain := append([]*x509.Certificate{must(next.NewIdentity(3))(t).Certificate.Leaf}, both.all()...)
	if err := (trust{authorities: []*x509.Certificate{&limited}}).verifyHolder(nodePrincipal(3), chain, x509.ExtKeyUsageServerAuth); err != nil {
		t.Error(err)
	}
}
