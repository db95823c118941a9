package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestCredential proves that a credential file is loaded whatever the order of its blocks is.
func TestCredential(t *testing.T) {
	w := newWorld(t)
	path := filepath.Join(t.TempDir(), "alice.pem")
	if err := WriteSecret(path, must(w.authority.NewCredential("alice@example.org", RoleRead))(t).PEM()); err != nil {
		t.Fatal(err)
	}
	loaded := must(LoadCredential(path))(t)
	if loaded.Name != "alice@example.org" || loaded.Role != RoleRead || loaded.Cluster != w.authority.Cluster {
		t.Errorf("loaded %s, role %v, cluster %x", loaded.Name, loaded.Role, loaded.Cluster)
	}
	ca, leaf, key := credentialBlocks(w.client)
	turned := must(ParseCredential(slices.Concat(key, []byte("\r\n \n"), leaf, ca)))(t)
	if !bytes.Equal(turned.PEM(), w.client.PEM()) {
		t.Error("another order of blocks made another credential")
	}
}

func credentialBlocks(c *Credential) (ca, leaf, key []byte) {
	return encodePEM(blockCertificate, c.CA.Raw), encodePEM(blockCertificate, c.Certificate.Certificate[0]),
		encodePEM(blockKey, keyDER(c.Certificate.PrivateKey.(ed25519.PrivateKey)))
}

// TestCredentialRefuses proves that the error for each kind of invalid credential file contains the reason.
func TestCredentialRefuses(t *testing.T) {
	w := newWorld(t)
	ca, leaf, key := credentialBlocks(w.client)
	strangersCA := encodePEM(blockCertificate, w.strangers.Certificate.Raw)
	_, otherLeaf, otherKey := credentialBlocks(must(w.authority.NewCredential("bob", RoleRead))(t))
	_, nodeLeaf, nodeKey := credentialBlocks(&Credential{CA: w.two.CA, Certificate: w.two.Certificate})
	curve := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	ecKey := encodePEM(blockKey, must(x509.MarshalPKCS8PrivateKey(curve))(t))
	tests := map[string]struct {
		content [][]byte
		want    string
	}{
		"empty":                  {nil, "it is empty"},
		"no authority":           {[][]byte{leaf, key}, "the authority's certificate is missing"},
		"no certificate":         {[][]byte{ca, key}, "the client's certificate is missing"},
		"no key":                 {[][]byte{ca, leaf}, "the private key is missing"},
		"two keys":               {[][]byte{ca, leaf, key, otherKey}, "more than one private key"},
		"two certificates":       {[][]byte{ca, leaf, otherLeaf, key}, "more than one client certificate"},
		"two authorities":        {[][]byte{ca, strangersCA, leaf, key}, "more than one authority certificate"},
		"another's key":          {[][]byte{ca, leaf, otherKey}, "certificate does not match the private key"},
		"another authority":      {[][]byte{strangersCA, leaf, key}, "is for cluster 01020300"},
		"a node":                 {[][]byte{ca, nodeLeaf, nodeKey}, "not of a client"},
		"a key of another curve": {[][]byte{ca, leaf, ecKey}, "instead of an Ed25519 key"},
		"a token":                {[][]byte{[]byte(NewToken(w.two.CA).String())}, "does not begin with -----BEGIN"},
		"a cut block":            {[][]byte{ca, leaf[:len(leaf)-10], key}, "block 2 is damaged or cut off"},
		"a block inside another": {[][]byte{ca, leaf[:len(leaf)-40], []byte("\n"), key}, "block 2 is damaged or cut off"},
		"a block of another sort": {[][]byte{ca, leaf, encodePEM("CERTIFICATE REQUEST", must(NewRequest())(t).CSR())},
			"it contains a block \"CERTIFICATE REQUEST\""},
		"garbage in a block": {[][]byte{encodePEM(blockCertificate, []byte("garbage"))}, "reading a certificate"},
		"too large":          {[][]byte{make([]byte, maxFile+1)}, "are allowed"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "c.pem")
			if err := os.WriteFile(path, slices.Concat(test.content...), 0o600); err != nil {
				t.Fatal(err)
			}
			_, err := LoadCredential(path)
			if !errors.Is(err, ErrCredential) || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), path) {
				t.Errorf("got %v, want %q and the path", err, test.want)
			}
		})
	}
	if _, err := LoadCredential(filepath.Join(t.TempDir(), "absent.pem")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("absent file: %v", err)
	}
}

// FuzzCredential proves that parsing a credential file never panics, and that an accepted credential is unchanged after
// encoding and decoding. The file is a valid one with some changed bytes, in its text or within a block. The fuzzer
// chooses the changes and not the text, because it would spend a minute on minimizing each text.
func FuzzCredential(f *testing.F) {
	w := newWorld(f)
	ca, leaf, key := credentialBlocks(w.client)
	files := [][]byte{w.client.PEM(), slices.Concat(key, ca, leaf), slices.Concat(ca, leaf), w.two.pem(), []byte("-----BEGIN -----BEGIN ")}
	f.Add(uint8(0), uint8(0), uint16(0), uint8(0), uint64(0))
	f.Add(uint8(1), uint8(1), uint16(30), uint8(4), uint64(0xffffffff))
	f.Add(uint8(3), uint8(2), uint16(7), uint8(1), uint64(0x82))
	f.Fuzz(func(t *testing.T, file, block uint8, place uint16, count uint8, bytes uint64) {
		content := edited(files[int(file)%len(files)], int(block), int(place), int(count)%9, bytes)
		c, err := ParseCredential(content)
		if err != nil {
			if !errors.Is(err, ErrCredential) {
				t.Errorf("the error does not wrap its cause: %v", err)
			}
			return
		}
		again := must(ParseCredential(c.PEM()))(t)
		if string(again.PEM()) != string(c.PEM()) || again.Name != c.Name || again.Role != c.Role {
			t.Error("a credential changed after encoding and decoding")
		}
	})
}

// pem returns the node's certificate and key as a file, which is not a credential.
func (i *Identity) pem() []byte {
	return slices.Concat(encodePEM(blockCertificate, i.CA.Raw), encodePEM(blockCertificate, i.Certificate.Certificate[0]))
}

// edited replaces some bytes of a file, in its text or in the content of a block. The file gets shorter if the
// replacement is.
func edited(file []byte, block, place, count int, with uint64) []byte {
	replace := func(text []byte) []byte {
		place := place % (len(text) + 1)
		end := min(place+count, len(text))
		fresh := binary.LittleEndian.AppendUint64(nil, with)[:min(count, 8-bits.LeadingZeros64(with)/8)]
		return slices.Concat(text[:place], fresh, text[end:])
	}
	if block == 0 {
		return replace(file)
	}
	var all []byte
	for i := 1; ; i++ {
		found, rest := pem.Decode(file)
		if found == nil {
			return append(all, file...)
		}
		if i == block {
			found.Bytes = replace(found.Bytes)
		}
		all, file = append(all, pem.EncodeToMemory(found)...), rest
	}
}
