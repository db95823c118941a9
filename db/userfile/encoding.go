package userfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"unicode/utf16"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// Encoding is a way to store text. The zero value stands for an encoding that is not known yet.
type Encoding struct {
	Name  string
	Codec encoding.Encoding
}

// The encodings that a file can show by its first bytes.
var (
	UTF8    = Encoding{"UTF-8", encoding.Nop}
	UTF16LE = Encoding{"UTF-16LE", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)}
	UTF16BE = Encoding{"UTF-16BE", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)}
	utf32LE = Encoding{"UTF-32LE", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)}
	utf32BE = Encoding{"UTF-32BE", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)}
)

// marks contains the byte order marks. That of UTF-32LE begins with that of UTF-16LE.
var marks = map[string]Encoding{
	"\xef\xbb\xbf": UTF8, "\xff\xfe": UTF16LE, "\xfe\xff": UTF16BE, "\xff\xfe\x00\x00": utf32LE, "\x00\x00\xfe\xff": utf32BE,
}

// byteOrders contains the forms of UTF-16.
var byteOrders = map[Encoding]binary.ByteOrder{UTF16LE: binary.LittleEndian, UTF16BE: binary.BigEndian}

// unmarked returns the encoding of a text without a byte order mark. UTF-16 shows by zero bytes on one side of its pairs: in
// most of them, or for other scripts than Latin in those that end lines. A few zero bytes in UTF-8 do neither.
func unmarked(begin []byte) Encoding {
	if bytes.IndexByte(begin, 0) < 0 {
		return UTF8
	}
	endBytes := bytes.Count(begin, []byte("\n")) + bytes.Count(begin, []byte("\r"))
	for candidate, order := range byteOrders {
		var latin, swapped, ends int
		for i := 0; i+1 < len(begin); i += 2 {
			switch unit := order.Uint16(begin[i:]); {
			case utf16.IsSurrogate(rune(unit)):
			case unit&0xff == 0:
				swapped++
			case unit == '\n' || unit == '\r':
				ends++
				latin++
			case unit < 0x100:
				latin++
			}
		}
		if latin >= 2 && latin > 2*swapped && (latin > len(begin)/4 || 3*ends > 2*endBytes) {
			return candidate
		}
	}
	return UTF8
}

// decode returns the text of source in UTF-8. Bytes that are no character of the encoding are an error.
func (e Encoding) decode(source io.Reader) io.Reader {
	return transform.NewReader(source, &strict{Transformer: e.Codec.NewDecoder(), encoding: e})
}

// strict is a decoder that fails where it would write a replacement character.
type strict struct {
	transform.Transformer
	encoding Encoding
	lines    int // complete lines so far
}

func (s *strict) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = s.Transformer.Transform(dst, src, atEOF)
	invalid := bytes.Index(dst[:written], []byte("\ufffd"))
	if order := byteOrders[s.encoding]; invalid >= 0 && order != nil && wellFormed(src[:read], order) {
		invalid = -1 // the text itself contains the character
	}
	if invalid >= 0 {
		written = invalid
	}
	s.lines += bytes.Count(dst[:written], []byte("\n"))
	if invalid >= 0 {
		err = &ContentError{fmt.Errorf("line %d is not valid %s: the file is damaged, or has another encoding", s.lines+1, s.encoding.Name)}
	}
	return written, read, err
}

// wellFormed reports whether text consists of whole characters of UTF-16.
func wellFormed(text []byte, order binary.ByteOrder) bool {
	for ; len(text) >= 2; text = text[2:] {
		if first := rune(order.Uint16(text)); utf16.IsSurrogate(first) {
			if text = text[2:]; len(text) < 2 || utf16.DecodeRune(first, rune(order.Uint16(text))) == '\ufffd' {
				return false
			}
		}
	}
	return len(text) == 0
}
