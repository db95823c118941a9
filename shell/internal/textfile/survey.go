package textfile

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"unicode/utf8"
)

// findings describes a text that is read as UTF-8. Lines count from 1, and 0 means that there is none.
type findings struct {
	size    int64
	invalid int  // first line with a byte that is not UTF-8
	value   byte // that byte
	wide    int  // first line with a valid character of several bytes
	binary  bool // there is a zero byte
	// invalids and wides count those bytes and characters.
	invalids, wides int64

	ends    int  // line ends so far
	afterCR bool // the last byte was a CR
}

// survey reads a text to its end.
func survey(ctx context.Context, text io.Reader) (found findings, err error) {
	r := bufio.NewReaderSize(text, 64<<10)
	for ctx.Err() == nil {
		part, end := r.Peek(r.Size())
		if end != nil && end != io.EOF {
			return found, end
		}
		if _, err := r.Discard(found.add(part, end == io.EOF)); err != nil || end == io.EOF {
			return found, err
		}
	}
	return found, context.Cause(ctx)
}

// add examines a part of the text and returns the number of bytes that it has used. It leaves a divided character to the next part.
func (f *findings) add(part []byte, last bool) (used int) {
	f.binary = f.binary || bytes.IndexByte(part, 0) >= 0
	for used < len(part) {
		b, size := part[used], 1
		switch {
		case b == '\r', b == '\n' && !f.afterCR:
			f.ends++
		case b < utf8.RuneSelf:
		case !last && !utf8.FullRune(part[used:]):
			return used
		default:
			if _, size = utf8.DecodeRune(part[used:]); size > 1 {
				f.wides, f.wide = f.wides+1, cmp.Or(f.wide, f.ends+1)
			} else if f.invalids++; f.invalids == 1 {
				f.invalid, f.value = f.ends+1, b
			}
		}
		f.afterCR = b == '\r'
		used += size
		f.size += int64(size)
	}
	return used
}

// fewBytes is the number of invalid bytes that any sign of UTF-8 outweighs: those of one character that was cut.
const fewBytes = 3

// mostlyValid reports whether a text is UTF-8 with some damage. Text in other encodings forms a valid character of
// several bytes only by chance, and has far more invalid bytes.
func (f *findings) mostlyValid(marked bool) bool {
	return !f.binary && (f.invalids <= f.wides || f.invalids <= fewBytes && (marked || f.wides > 1))
}

// refusal returns the reason why a text with invalid bytes cannot be read as Windows-1252, or nil.
func (f *findings) refusal(marked bool) error {
	const replace = "--encoding utf-8 replaces the invalid bytes"
	switch {
	case marked:
		return fmt.Errorf("the file has the byte order mark of UTF-8, but line %d is not valid UTF-8 (byte 0x%02X): "+
			"correct it, or name its encoding with --encoding; %s", f.invalid, f.value, replace)
	case f.binary:
		return fmt.Errorf("the file is no text in a known encoding: it has zero bytes, and line %d is not valid UTF-8; "+
			"save it as CSV or JSON, or name its encoding with --encoding", f.invalid)
	case f.wide > 0:
		return fmt.Errorf("the encoding is unclear: line %d has a character of UTF-8, but line %d is not valid UTF-8 (byte 0x%02X); "+
			"correct that line, or name the encoding of the whole file, as in --encoding windows-1252; %s",
			f.wide, f.invalid, f.value, replace)
	}
	return nil
}
