package archive

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode"

	textunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// A key is written as rsqld-key-ID-SECRET, both in hexadecimal digits. The id is derived from the secret. So it finds the key that
// an error names, and it detects a key that was copied wrongly before anything is encrypted with it.
const (
	keyPrefix  = "rsqld-key-"
	secretSize = 32
	keyIDSize  = 8
)

// KeyID identifies a key. It is not secret.
type KeyID [keyIDSize]byte

// String returns the id as it stands in the text of its key.
func (id KeyID) String() string { return hex.EncodeToString(id[:]) }

// Keys are the keys of an encrypted archive. The first one encrypts, and all decrypt.
type Keys struct {
	first   KeyID
	ciphers map[KeyID]cipher.AEAD
}

// String returns a description without secrets.
func (k Keys) String() string { return fmt.Sprintf("%d keys, first %s", len(k.ciphers), k.first) }

// NewKey returns the text of a new random key, for [ParseKeys].
func NewKey() (string, error) {
	secret := make([]byte, secretSize)
	rand.Read(secret) // never fails
	id, _, err := derive(secret)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s%s-%x", keyPrefix, id, secret), nil
}

// derive returns the id and the cipher of a secret.
func derive(secret []byte) (KeyID, cipher.AEAD, error) {
	derived, err := hkdf.Key(sha256.New, secret, nil, "rsqld archive 1", keyIDSize+secretSize)
	if err != nil {
		return KeyID{}, nil, err
	}
	block, err := aes.NewCipher(derived[keyIDSize:])
	if err != nil {
		return KeyID{}, nil, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	return KeyID(derived), gcm, err
}

// ParseKeys reads the content of a file with one key per line. It skips empty lines and comments, which begin with #. The text is
// UTF-8, or UTF-16 with a byte order mark. Errors never contain a part of a secret.
func ParseKeys(text []byte) (Keys, error) {
	text, _, err := transform.Bytes(textunicode.BOMOverride(transform.Nop), text)
	if err != nil {
		return Keys{}, fmt.Errorf("decoding the text: %w", err)
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return Keys{}, errors.New("the content is not text: save the output of `rsqld archive key` as UTF-8")
	}
	keys := Keys{ciphers: make(map[KeyID]cipher.AEAD)}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text))
	for i, line := range strings.Split(lines, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimFunc(line, invisible); line == "" {
			continue
		}
		id, gcm, err := parseKey(line)
		if err != nil {
			return Keys{}, fmt.Errorf("line %d: %w", i+1, err)
		}
		if len(keys.ciphers) == 0 {
			keys.first = id
		}
		keys.ciphers[id] = gcm
	}
	if len(keys.ciphers) == 0 {
		return Keys{}, errors.New("there is no key: `rsqld archive key` prints a new one")
	}
	return keys, nil
}

// invisible includes the byte order mark, which stands before a later line if files were concatenated.
func invisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

func parseKey(line string) (KeyID, cipher.AEAD, error) {
	rest, isKey := strings.CutPrefix(strings.ToLower(line), keyPrefix)
	if !isKey {
		return KeyID{}, nil, fmt.Errorf("a key begins with %s and a comment with #; `rsqld archive key` prints a new key", keyPrefix)
	}
	written, digits, _ := strings.Cut(rest, "-")
	secret, err := hex.DecodeString(digits)
	if err != nil || len(secret) != secretSize {
		return KeyID{}, nil, errors.New("the key is incomplete or followed by other text: each key needs a line of its own")
	}
	id, gcm, err := derive(secret)
	if err == nil && id.String() != written {
		err = errors.New("the key does not match its id, so a character is wrong: copy it again")
	}
	return id, gcm, err
}
