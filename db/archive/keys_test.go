package archive

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
)

func newKey(t testing.TB) string {
	t.Helper()
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func idOf(key string) string { return strings.Split(key, "-")[2] }

func keysOf(t testing.TB, lines ...string) Keys {
	t.Helper()
	keys, err := ParseKeys([]byte(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func littleEndian(text string) (encoded string) {
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded += string([]byte{byte(unit), byte(unit >> 8)})
	}
	return encoded
}

// TestKeyFiles reads files as editors and shells save them. An error names the line and shows no secret.
func TestKeyFiles(t *testing.T) {
	a, b := newKey(t), newKey(t)
	for _, text := range []string{
		a + "\n" + b, a + "\r\n" + b + "\r\n", a + "\r" + b, "\uFEFF" + a + "\n\uFEFF" + b, "\n# new\n\n  " + a + "\t# since May\n\n" + b + "\u00a0\n" + a,
		littleEndian("\uFEFF" + a + "\r\n" + b + "\r\n"), strings.ToUpper(a + "\n" + b), "# caf\xe9\n" + a + "\n" + b,
	} {
		if keys, err := ParseKeys([]byte(text)); err != nil || fmt.Sprint(keys) != "2 keys, first "+idOf(a) {
			t.Errorf("%q: %v, %v", text, keys, err)
		}
	}
	secret := a[len(a)-2*secretSize:]
	for text, want := range map[string]string{
		"": "no key", "# " + a: "no key", secret: "line 1: a key begins", `"` + a + `"`: "line 1: a key begins", b + "\n" + a[:len(a)-2]: "line 2: the key is incomplete",
		a + b: "a line of its own", a + " " + b: "a line of its own", keyPrefix + idOf(b) + "-" + secret: "does not match its id", littleEndian(a): "UTF-8",
	} {
		if _, err := ParseKeys([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[:12]) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// The key and the object were made with the HKDF and the AES-GCM of Node.js, from the description of the format.
const (
	knownKeyText = "rsqld-key-8311ea97e265ff12-000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
	knownObject  = "7273716c64656e63018311ea97e265ff125de7d099070707070707070707070707893199deb57e2e745366a637c1978803a044c4ce217eee"
)

// TestKnownObject proves that the format of stored objects and keys stays readable.
func TestKnownObject(t *testing.T) {
	object, err := hex.DecodeString(knownObject)
	if err != nil {
		t.Fatal(err)
	}
	if content, err := keysOf(t, knownKeyText).unseal("name", object); string(content) != "content" || err != nil {
		t.Errorf("the content is %q, %v", content, err)
	}
}

// TestDamagedCiphertext changes every bit of an object, shortens, extends and renames it. A changed id is no unknown key.
func TestDamagedCiphertext(t *testing.T) {
	keys := keysOf(t, newKey(t))
	object := keys.seal(keys.first, "name", []byte("content"))
	damaged := func(what, name string, object []byte) {
		if content, err := keys.unseal(name, object); !errors.Is(err, ErrDamaged) || errors.Is(err, ErrKey) || content != nil {
			t.Errorf("%s: %q, %v", what, content, err)
		}
	}
	for bit := range 8 * len(object) {
		changed := bytes.Clone(object)
		changed[bit/8] ^= 1 << (bit % 8)
		damaged(fmt.Sprint("bit ", bit), "name", changed)
		damaged(fmt.Sprint("length ", bit/8), "name", object[:bit/8])
	}
	damaged("extended", "name", append(bytes.Clone(object), 0))
	damaged("renamed", "other", object)
	if bytes.Equal(object, keys.seal(keys.first, "name", []byte("content"))) {
		t.Error("a nonce is used twice")
	}
	future := append(appendHeader(nil, sealFormat+1, keys.first), object[sealHeader:]...)
	if _, err := keys.unseal("name", future); err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "newer rsqld") {
		t.Errorf("a later format: %v", err)
	}
}

// FuzzUnseal proves that no other object than the stored one has a content.
func FuzzUnseal(f *testing.F) {
	keys := keysOf(f, knownKeyText)
	known, err := hex.DecodeString(knownObject)
	if err != nil {
		f.Fatal(err)
	}
	f.Add("name", known)
	f.Add("", appendHeader(nil, sealFormat, keys.first))
	f.Add("name", appendHeader(nil, sealFormat+1, KeyID{}))
	f.Fuzz(func(t *testing.T, name string, object []byte) {
		if _, err := keys.unseal(name, object); (err == nil) != (name == "name" && bytes.Equal(object, known)) {
			t.Errorf("the error is %v", err)
		}
	})
}

// FuzzParseKeys proves that accepted keys work, and that no error shows the secret.
func FuzzParseKeys(f *testing.F) {
	f.Add([]byte("# comment\r\n" + knownKeyText + "\r\n"))
	f.Add([]byte(littleEndian("\uFEFF" + knownKeyText)))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, err := ParseKeys(text)
		if err != nil {
			if strings.Contains(err.Error(), knownKeyText[len(knownKeyText)-12:]) {
				t.Errorf("the error is %v", err)
			}
			return
		}
		if content, err := keys.unseal("name", keys.seal(keys.first, "name", text)); err != nil || !bytes.Equal(content, text) {
			t.Errorf("the content is %q, %v", content, err)
		}
	})
}
