package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/raft"
)

// rotated is a world whose authority is being replaced: both are trusted, and node two has a certificate of the new
// one.
type rotated struct {
	world
	next *Authority
	both Authorities
	two  *Identity
}

func newRotated(t testing.TB) (r rotated) {
	t.Helper()
	r.world = newWorld(t)
	next, both, err := r.authority.Successor()
	if err != nil {
		t.Fatal(err)
	}
	r.next, r.both = next, both
	r.two = must(next.Renew(r.world.two.Trusting(both)))(t)
	return r
}

// finished returns the authorities after the old one was removed.
func (r rotated) finished() Authorities {
	return Authorities{Trusted: r.both.Trusted[:1], Bridge: r.both.Bridge}
}

// accepted runs a handshake and checks its error. If want is empty, the handshake must succeed.
func accepted(t *testing.T, what string, server, client *tls.Config, want string) {
	t.Helper()
	_, _, serverErr, clientErr := handshake(t, server, client)
	err := errors.Join(serverErr, clientErr)
	if want == "" && err != nil {
		t.Errorf("%s: %v", what, err)
	} else if want != "" && (!errors.Is(err, ErrUntrusted) || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: %v, want %q", what, err, want)
	}
}

// TestRotation proves that all nodes and clients can connect while an authority is replaced, with old and new
// certificates, and also if they know only the old authority.
func TestRotation(t *testing.T) {
	r := newRotated(t)
	if old, new := Number(r.authority.Certificate), r.both.Newest(); old != 1 || new != 2 {
		t.Errorf("authority %d follows authority %d", new, old)
	}
	server := r.two.ServerTLS()
	oldToken := must(NewUserToken("shop", r.authority.Certificate))(t)
	newToken := must(NewUserToken("shop", r.next.Certificate))(t)
	accepted(t, "an old certificate", server, r.client.ClientTLS(), "")
	accepted(t, "a new certificate", server, must(r.next.NewCredential("ann", RoleRead))(t).ClientTLS(), "")
	accepted(t, "an old token", server, oldToken.Credential().ClientTLS(), "")
	accepted(t, "a new token", server, newToken.Credential().ClientTLS(), "")
	accepted(t, "an old join token", server, NewToken(r.authority.Certificate).TLS(), "")
	accepted(t, "a node that knows the old authority dials", server, r.one.PeerTLS(), "")
	accepted(t, "it is dialled", r.one.ServerTLS(), r.two.PeerTLS(), "")
	later := r.two.Trusting(r.finished())
	later.MemberKey = func(raft.ID) []byte { return r.one.PublicKey() }
	accepted(t, "it is dialled after the end of the old authority", r.one.ServerTLS(), later.PeerTLS(), "")
}

// TestRetiredAuthority proves that after the removal of the old authority nodes, clients and members refuse its
// certificates.
func TestRetiredAuthority(t *testing.T) {
	r := newRotated(t)
	node := r.two.Trusting(r.finished())
	const replaced = "possibly one that was replaced"
	forgedNode := forge(t, r.authority, func(c *x509.Certificate) { c.URIs[0] = nodeURI(r.authority.Cluster, 99) })
	bridged := forgedNode
	bridged.Certificate = append(bridged.Certificate, r.both.Bridge.Raw, r.next.Certificate.Raw)
	for _, certificate := range []tls.Certificate{forgedNode, bridged} {
		accepted(t, "a node dials", node.ServerTLS(), clientTLS(ProtocolPeer, only(r.next), certificate), replaced)
		impostor := &Identity{Certificate: certificate, CA: r.authority.Certificate, Authorities: r.both}
		accepted(t, "a member dials a forged node", impostor.ServerTLS(), node.PeerTLS(), replaced)
		accepted(t, "a member asks it for a certificate", impostor.ServerTLS(), node.RenewalTLS(), replaced)
		accepted(t, "a client dials it", impostor.ServerTLS(), must(r.next.NewCredential("ann", RoleRead))(t).ClientTLS(), replaced)
		newToken := must(NewUserToken("shop", r.next.Certificate))(t)
		if _, _, _, err := handshake(t, impostor.ServerTLS(), newToken.Credential().ClientTLS()); !errors.Is(err, ErrUntrusted) {
			t.Errorf("a client with a token dials a forged node: %v", err)
		}
	}
	for what, credential := range map[string]*Credential{
		"a user": must(r.authority.NewUserCredential("admin", 1<<40))(t), "the holder of the old key": r.client,
	} {
		accepted(t, what, node.ServerTLS(), credential.ClientTLS(), replaced)
	}
	accepted(t, "an old token", node.ServerTLS(), must(NewUserToken("shop", r.authority.Certificate))(t).Credential().ClientTLS(), "has replaced its authority")

	state, _, serverErr, clientErr := handshake(t, r.two.ServerTLS(), r.client.ClientTLS())
	if err := errors.Join(serverErr, clientErr); err != nil {
		t.Fatal(err)
	}
	if err := r.two.Refuses(state); err != nil {
		t.Errorf("a connection is refused while its authority is trusted: %v", err)
	}
	if err := node.Refuses(state); !errors.Is(err, ErrUntrusted) {
		t.Errorf("a connection with an old certificate is still accepted: %v", err)
	}
}

// TestMemberKey proves that a member is recognised by its key, whichever authority signed its certificate, and that no
// other node can authenticate as this member.
func TestMemberKey(t *testing.T) {
	r := newRotated(t)
	old := r.world.two // was off during the rotation
	node := *must(r.next.NewIdentity(1))(t).Trusting(r.finished())
	node.MemberKey = func(id raft.ID) []byte {
		if id == 2 {
			return old.PublicKey()
		}
		return nil
	}
	returning := *old
	returning.MemberKey = func(raft.ID) []byte { return node.PublicKey() }
	accepted(t, "a returning member dials", node.ServerTLS(), returning.PeerTLS(), "")
	accepted(t, "it is dialled", returning.ServerTLS(), node.PeerTLS(), "")
	accepted(t, "it asks for a certificate", node.ServerTLS(), returning.RenewalTLS(), "")
	impostor := clientTLS(ProtocolPeer, only(r.next), forge(t, r.next, func(*x509.Certificate) {}))
	accepted(t, "another key with a certificate for node 2", node.ServerTLS(), impostor, "joined with a different key")
}

// TestRotationOnDisk proves that authorities and keys are loaded again after a restart, also if a crash left a new
// certificate with the old authorities.
func TestRotationOnDisk(t *testing.T) {
	r := newRotated(t)
	dir := filepath.Join(t.TempDir(), "tls")
	if err := r.two.Save(dir); err != nil {
		t.Fatal(err)
	}
	loaded := must(Load(dir))(t)
	if !loaded.Authorities.Equal(r.both) || !loaded.Authorities.Bridge.Equal(r.both.Bridge) || !loaded.CA.Equal(r.next.Certificate) {
		t.Errorf("loaded authorities %v, certificate of authority %d", loaded.Authorities, Number(loaded.CA))
	}
	if err := writePublic(filepath.Join(dir, fileAuthority), encodePEM(blockCertificate, r.authority.Certificate.Raw)); err != nil {
		t.Fatal(err)
	}
	if loaded = must(Load(dir))(t); loaded.Authorities.Newest() != 1 || !loaded.CA.Equal(r.next.Certificate) {
		t.Errorf("after a crash: authority %d, certificate of authority %d", loaded.Authorities.Newest(), Number(loaded.CA))
	}
	keys := must(r.authority.Keys().With(r.next.KeyDER()))(t)
	if err := keys.Save(dir); err != nil {
		t.Fatal(err)
	}
	if authority := must(r.two.LoadAuthority(dir))(t); !authority.key.Equal(r.next.key) {
		t.Error("another key than the newest signs")
	}
	if authority := must(r.one.LoadAuthority(dir))(t); !authority.key.Equal(r.authority.key) {
		t.Error("a node that does not know the new authority signs with it")
	}
	if keys = keys.Since(r.next.Certificate); keys.Len() != 1 || keys.Authority(Authorities{Trusted: r.both.Trusted[1:]}) != nil {
		t.Errorf("%d keys are left, among them that of the old authority", keys.Len())
	}
	if keys.Since(r.authority.Certificate).Len() != 1 {
		t.Error("keys were removed because one is missing")
	}
}

// TestKeys proves that the number of offered keys is limited, and that the key in use is never removed.
func TestKeys(t *testing.T) {
	r := newRotated(t)
	keys := r.authority.Keys()
	for range 2 * MaxKeys {
		offer, _, err := r.authority.Successor()
		if err != nil {
			t.Fatal(err)
		}
		if keys, err = keys.With(offer.KeyDER()); err != nil {
			t.Fatal(err)
		}
	}
	if keys = must(keys.With(r.next.KeyDER()))(t); keys.Len() != MaxKeys {
		t.Errorf("there are %d keys, want %d", keys.Len(), MaxKeys)
	}
	if again := must(keys.With(r.next.KeyDER()))(t); again.Len() != MaxKeys || again.index(r.next.Certificate) != MaxKeys-1 {
		t.Error("an existing key was added again")
	}
	if keys.index(r.authority.Certificate) != 0 || keys.index(r.next.Certificate) < 0 {
		t.Error("the key in use or the newest one is gone")
	}
	if _, err := keys.With([]byte("garbage")); err == nil {
		t.Error("invalid data was accepted as a key")
	}
}

// TestParseAuthorities proves that the error for certificates that are not the authorities of one cluster contains the
// reason.
func TestParseAuthorities(t *testing.T) {
	r := newRotated(t)
	old, next, bridge := r.authority.Certificate.Raw, r.next.Certificate.Raw, r.both.Bridge.Raw
	named := func(uri string) []byte {
		template := authorityTemplate(r.authority.Cluster, 1)
		template.URIs = []*url.URL{must(url.Parse(uri))(t)}
		return must(signAuthority(template, template, r.next.key.Public(), r.next.key))(t).Raw
	}
	const cluster = "rsqld://01020300000000000000000000000000"
	for name, test := range map[string]struct {
		certificates [][]byte
		want         string
	}{
		"none":                {nil, "there are 0 certificates"},
		"many":                {[][]byte{next, old, bridge, old, old}, "there are 5 certificates"},
		"garbage":             {[][]byte{[]byte("x")}, "malformed"},
		"a node":              {[][]byte{r.two.Certificate.Certificate[0]}, "is not the authority of a cluster"},
		"two clusters":        {[][]byte{next, r.strangers.Certificate.Raw}, "they belong to different clusters"},
		"the wrong order":     {[][]byte{old, next}, "authority 2 follows authority 1"},
		"the bridge first":    {[][]byte{bridge, old}, "is signed by another authority"},
		"the bridge alone":    {[][]byte{bridge}, "is signed by another authority"},
		"a bridge of another": {[][]byte{old, bridge}, "is signed by another authority"},
		"number 1 written":    {[][]byte{named(cluster + "?authority=1")}, "is not the number of an authority"},
		"another query":       {[][]byte{named(cluster + "?role=admin")}, "is not the number of an authority"},
	} {
		if _, err := ParseAuthorities(test.certificates); !errors.Is(err, errAuthorities) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
	if parsed := must(ParseAuthorities(r.both.DER()))(t); !parsed.Equal(r.both) || parsed.Bridge == nil {
		t.Error("the authorities changed after encoding and decoding")
	}
}

// FuzzAuthorities proves that parsing certificates never panics, and that accepted ones are unchanged after encoding
// and decoding.
func FuzzAuthorities(f *testing.F) {
	r := newRotated(f)
	f.Add(r.next.Certificate.Raw, r.authority.Certificate.Raw, r.both.Bridge.Raw)
	f.Add(r.authority.Certificate.Raw, []byte(nil), []byte(nil))
	f.Fuzz(func(t *testing.T, a, b, c []byte) {
		var list [][]byte
		for _, der := range [][]byte{a, b, c} {
			if len(der) > 0 {
				list = append(list, der)
			}
		}
		parsed, err := ParseAuthorities(list)
		if err != nil {
			if !errors.Is(err, errAuthorities) {
				t.Errorf("%v does not wrap errAuthorities", err)
			}
			return
		}
		if len(parsed.Trusted) == 0 || len(parsed.DER()) != len(list) {
			t.Errorf("%d certificates become %d authorities", len(list), len(parsed.Trusted))
		}
	})
}

// FuzzKeys proves that a damaged file of keys returns an error, and that an accepted one is unchanged after encoding
// and decoding.
func FuzzKeys(f *testing.F) {
	r := newRotated(f)
	f.Add(encodePEM(blockKey, r.next.KeyDER()))
	f.Add(append(encodePEM(blockKey, r.next.KeyDER()), encodePEM(blockKey, r.authority.KeyDER())...))
	f.Fuzz(func(t *testing.T, content []byte) {
		keys, err := parseKeys("it", content)
		if err != nil {
			return
		}
		for _, key := range keys.keys {
			if again, err := keys.With(keyDER(key)); err != nil || again.Len() != keys.Len() {
				t.Errorf("a key that was read is new: %v", err)
			}
		}
	})
}
