package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// An encrypted object is
//
//	"rsqldenc" | format (1) | id of the key (8) | CRC-32 of these (4) | nonce (12) | ciphertext | tag (16)
//
// Format 1 is AES-256-GCM. The header and the object's name are the associated data, so objects cannot be exchanged. The CRC
// tells a damaged header from an unknown key or format, which need other remedies.
const (
	sealMagic    = "rsqldenc"
	sealFormat   = 1
	sealHeader   = len(sealMagic) + 1 + keyIDSize + crc32.Size
	sealOverhead = sealHeader + 12 + 16
)

// ErrKey is wrapped by the errors about a key that is missing, and about a key for an archive that is not encrypted. The objects
// are intact.
var ErrKey = errors.New("wrong or missing key")

func unknownKey(id KeyID) error {
	return fmt.Errorf("%w: the archive needs the key %s; add it to the file of --archive-key @FILE", ErrKey, id)
}

func appendHeader(b []byte, format byte, id KeyID) []byte {
	header := slices.Concat([]byte(sealMagic), []byte{format}, id[:])
	return binary.BigEndian.AppendUint32(append(b, header...), crc32.ChecksumIEEE(header))
}

// parseHeader reports whether an object begins with an intact header.
func parseHeader(object []byte) (format byte, id KeyID, ok bool) {
	if len(object) < sealHeader {
		return 0, id, false
	}
	format, id = object[len(sealMagic)], KeyID(object[len(sealMagic)+1:])
	return format, id, bytes.HasPrefix(object, appendHeader(nil, format, id))
}

// needsKey returns an error if an object is encrypted. A reader without keys must not report it as damaged.
func needsKey(object []byte) error {
	if _, id, ok := parseHeader(object); ok {
		return unknownKey(id)
	}
	return nil
}

// seal encrypts the content of an object with one of the keys.
func (k Keys) seal(id KeyID, name string, content []byte) []byte {
	header := appendHeader(make([]byte, 0, len(content)+sealOverhead), sealFormat, id)
	return k.ciphers[id].Seal(header, nil, content, slices.Concat(header, []byte(name)))
}

// unseal is the inverse of seal.
func (k Keys) unseal(name string, object []byte) ([]byte, error) {
	format, id, ok := parseHeader(object)
	switch {
	case !ok:
		return nil, fmt.Errorf("%w: it lacks the header of an encrypted object", ErrDamaged)
	case format != sealFormat:
		return nil, fmt.Errorf("the encryption has format %d, and this program knows format %d: use a newer rsqld", format, sealFormat)
	case k.ciphers[id] == nil:
		return nil, unknownKey(id)
	}
	content, err := k.ciphers[id].Open(nil, nil, object[sealHeader:], slices.Concat(object[:sealHeader], []byte(name)))
	if err != nil {
		return nil, fmt.Errorf("%w: it was changed or renamed after its encryption", ErrDamaged)
	}
	return content, nil
}
