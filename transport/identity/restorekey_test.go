package identity

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
	"testing"
)

// restoredFrom returns the authority of a new cluster, and its predecessors.
func restoredFrom(t testing.TB, id byte, last *Authority, former [][]byte) (*Authority, [][]byte) {
	next := must(NewAuthority(Cluster{id}))(t)
	var predecessors [][]byte
	for _, key := range [][]byte{nil, must(last.NewRestoreKey())(t), must(last.NewRestoreKey())(t)} {
		predecessors = must(Endorse(key, former, predecessors, next.Certificate.Raw))(t)
	}
	if len(predecessors) != len(former)+2 {
		t.Errorf("%d certificates for %d after repeated restores", len(predecessors), len(former))
	}
	return next, predecessors
}

func presenting(node *Identity, predecessors [][]byte) *tls.Config {
	node.Predecessors = func() [][]byte { return predecessors }
	return node.ServerTLS()
}

func tokenOf(t testing.TB, a *Authority) *tls.Config {
	return must(NewUserToken("ann", a.Certificate))(t).Credential().ClientTLS()
}

// Tokens accept a cluster that descends from theirs, through restores and rotations, and no other.
func TestRestoredCluster(t *testing.T) {
	r := newRotated(t)
	second, once := restoredFrom(t, 20, r.next, r.both.DER())
	third, twice := restoredFrom(t, 30, second, append([][]byte{second.Certificate.Raw}, once...))
	node := must(third.NewIdentity(1))(t)
	fourth, both, err := third.Successor()
	if err != nil {
		t.Fatal(err)
	}
	rotating := must(fourth.Renew(node.Trusting(both)))(t)
	for _, a := range []*Authority{r.authority, r.next, second, third} {
		accepted(t, a.Certificate.Subject.CommonName, presenting(node, twice), tokenOf(t, a), "")
		accepted(t, "during a rotation", presenting(rotating, twice), tokenOf(t, a), "")
	}
	accepted(t, "a certificate of the former cluster", presenting(node, twice), r.client.ClientTLS(), "belongs to cluster")
	accepted(t, "a stranger's token", presenting(node, twice), tokenOf(t, r.strangers), "another cluster")
	accepted(t, "a stranger with the public certificates", presenting(must(r.strangers.NewIdentity(1))(t), twice),
		tokenOf(t, r.authority), "belongs to cluster")
	twin := must(NewAuthority(third.Cluster))(t)
	accepted(t, "a stranger with the id", presenting(must(twin.NewIdentity(1))(t), twice), tokenOf(t, r.next), "not trusted here")
	for i := 1; i < len(once); i++ { // the bridge takes the place of the first one
		lacking := slices.Delete(slices.Clone(once), i, i+1)
		accepted(t, "an incomplete chain", presenting(must(second.NewIdentity(1))(t), lacking), tokenOf(t, r.authority), "cluster")
	}
}

// Neither a restore key nor anything that it signs opens the cluster that made it. A node's key endorses nothing.
func TestRestoreKeyGivesNoAccess(t *testing.T) {
	w := newWorld(t)
	content, own := must(w.authority.NewRestoreKey())(t), [][]byte{w.authority.Certificate.Raw}
	certificate, key, err := parseRestoreKey(content)
	if err != nil {
		t.Fatal(err)
	}
	twin := must(NewAuthority(w.authority.Cluster))(t)
	endorsed := must(Endorse(content, own, nil, twin.Certificate.Raw))(t)
	direct := &Authority{Cluster: twin.Cluster, Certificate: certificate, key: key}
	for what, chain := range map[string]tls.Certificate{
		"the key itself":            pair(certificate, key),
		"a client of the key":       forge(t, direct, func(c *x509.Certificate) { c.URIs[0] = clientURI(twin.Cluster, "x", "role=admin") }),
		"a client of its authority": must(twin.NewCredential("x", RoleAdmin))(t).Certificate,
		"a node of its authority":   must(twin.NewIdentity(7))(t).Certificate,
	} {
		chain.Certificate = slices.Concat(chain.Certificate[:1], endorsed)
		for _, protocol := range []string{ProtocolSQL, ProtocolPeer} {
			if _, _, refusal, _ := handshake(t, w.one.ServerTLS(), clientTLS(protocol, only(w.authority), chain)); refusal == nil {
				t.Errorf("%s is accepted for %s", what, protocol)
			}
		}
	}

	leaf := w.two.Certificate
	forged := must(signAuthority(authorityTemplate(w.strangers.Cluster, 1), leaf.Leaf, w.strangers.Certificate.PublicKey,
		leaf.PrivateKey.(ed25519.PrivateKey)))(t)
	accepted(t, "an authority that a node has signed",
		presenting(must(w.strangers.NewIdentity(1))(t), append(own, leaf.Leaf.Raw, forged.Raw)), tokenOf(t, w.authority), "belongs to cluster")
	if _, err := Endorse(must(w.strangers.NewRestoreKey())(t), own, nil, twin.Certificate.Raw); err == nil {
		t.Error("the key of another cluster is accepted")
	}
	for _, list := range [][][]byte{{leaf.Leaf.Raw}, {[]byte("x")}, slices.Repeat(own, MaxPredecessors+1)} {
		if CheckPredecessors(list) == nil {
			t.Errorf("%d wrong predecessors are accepted", len(list))
		}
	}
}

func FuzzRestoreKey(f *testing.F) {
	w := newWorld(f)
	f.Add(must(w.authority.NewRestoreKey())(f), w.authority.Certificate.Raw)
	f.Add(w.client.PEM(), w.strangers.Certificate.Raw)
	f.Fuzz(func(t *testing.T, key, former []byte) {
		if list, err := Endorse(key, [][]byte{former}, nil, w.strangers.Certificate.Raw); err == nil && CheckPredecessors(list) != nil {
			t.Errorf("a node would refuse the result: %v", CheckPredecessors(list))
		}
	})
}

// Another file in the place of the restore key is refused.
func TestWrongRestoreKey(t *testing.T) {
	former, next := must(NewAuthority(Cluster{1}))(t), must(NewAuthority(Cluster{2}))(t)
	certificate, key := encodePEM(blockCertificate, former.Certificate.Raw), encodePEM(blockKey, former.KeyDER())
	for says, content := range map[string][]byte{
		"must contain a certificate and a key":    certificate,
		"is not the certificate of a restore key": slices.Concat(certificate, key),
		"belongs to another cluster":              must(next.NewRestoreKey())(t),
	} {
		_, err := Endorse(content, [][]byte{former.Certificate.Raw}, nil, next.Certificate.Raw)
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
}
