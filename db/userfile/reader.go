package userfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
)

const bufferSize = 64 << 10

// Reader reads the decompressed content of a file. It returns text in UTF-8, without a byte order mark.
type Reader struct {
	source io.Reader
	text   bool // only Plain is accepted
	// content is nil before the first use. It is not used if err is set.
	content    *bufio.Reader
	err        error
	kind       Kind
	encoding   Encoding
	marked     bool
	compressed bool
}

// NewReader returns a Reader for content of any kind.
func NewReader(source io.Reader) *Reader { return &Reader{source: source} }

// NewText returns a Reader whose Read returns the [Kind.Refusal] if the content is not Plain.
func NewText(source io.Reader) *Reader { return &Reader{source: source, text: true} }

// NewEncoded is like NewText for text whose encoding is known. Only a byte order mark of UTF-16 or UTF-32 has precedence.
func NewEncoded(source io.Reader, encoding Encoding) *Reader {
	return &Reader{source: source, text: true, encoding: encoding}
}

// Encoding returns the encoding of text, after the first use of r.
func (r *Reader) Encoding() Encoding { return r.encoding }

// Marked reports whether text has a byte order mark, after the first use of r.
func (r *Reader) Marked() bool { return r.marked }

// Kind returns the kind of the content.
func (r *Reader) Kind() (Kind, error) {
	if r.content == nil {
		r.err = r.begin()
	}
	return r.kind, r.err
}

func (r *Reader) begin() error {
	r.content = bufio.NewReaderSize(r.source, bufferSize)
	signature, err := recognize(r.content, signatures)
	if signatures[signature] == gzipped {
		r.compressed = true
		var unpacked *gzip.Reader
		if unpacked, err = gzip.NewReader(r.content); err != nil {
			return damaged(err)
		}
		r.content = bufio.NewReaderSize(verified{bufio.NewReaderSize(unpacked, 2*bufferSize)}, bufferSize)
		signature, err = recognize(r.content, signatures)
	}
	switch r.kind = signatures[signature]; {
	case err != nil:
		return err
	case r.kind == Plain:
		return r.beginText()
	case r.text:
		return r.kind.Refusal()
	}
	return nil
}

// beginText finds the encoding, and makes content decode it.
func (r *Reader) beginText() error {
	mark, err := recognize(r.content, marks)
	if err != nil {
		return err
	}
	switch r.marked = mark != ""; {
	case r.marked && (marks[mark] != UTF8 || r.encoding == Encoding{}):
		r.encoding = marks[mark]
	case r.encoding == Encoding{}:
		begin, err := r.beginning()
		if err != nil && err != io.EOF {
			return err
		}
		r.encoding = unmarked(begin)
	}
	if _, err = r.content.Discard(len(mark)); r.encoding != UTF8 {
		r.content = bufio.NewReaderSize(r.encoding.decode(r.content), bufferSize)
	}
	return err
}

// beginning returns the first line, or more if that needs no waiting. Text with a zero byte is not typed by a person or sent
// in a dialog, so its whole first buffer is awaited.
func (r *Reader) beginning() ([]byte, error) {
	for n := 2; ; {
		_, err := r.content.Peek(n)
		begin, _ := r.content.Peek(r.content.Buffered()) // buffered bytes are always available
		switch {
		case err != nil || len(begin) == bufferSize:
			return begin, err
		case bytes.IndexByte(begin, 0) >= 0:
			return r.content.Peek(bufferSize)
		case bytes.ContainsAny(begin[n-2:], "\r\n"):
			return begin, nil
		}
		n = len(begin) + 1
	}
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if _, err := r.Kind(); err != nil {
		return 0, err
	}
	return r.content.Read(p)
}

// Size returns the size of the content in bytes, or 0 if it is not known. It is only known for a regular file that needs no
// conversion, and only after the first use of r.
func (r *Reader) Size() int64 {
	if file, ok := r.source.(*os.File); ok && r.content != nil && !r.compressed && (r.kind != Plain || r.encoding == UTF8) {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size()
		}
	}
	return 0
}

// verified reads ahead of its user, because gzip has its checksum at the end. The COMMIT of a damaged script must not be executed.
type verified struct{ ahead *bufio.Reader }

func (v verified) Read(p []byte) (int, error) {
	p = p[:min(len(p), bufferSize)]
	if _, err := v.ahead.Peek(len(p) + bufferSize); err != nil && err != io.EOF {
		return 0, damaged(err)
	}
	return v.ahead.Read(p)
}

// ContentError reports content that cannot be used, as opposed to a file that cannot be read.
type ContentError struct{ error }

func (e *ContentError) Unwrap() error { return e.error }

func damaged(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return &ContentError{fmt.Errorf("the compressed file is incomplete: %w", err)}
	}
	return &ContentError{fmt.Errorf("decompressing the file: %w", err)}
}
