package userfile

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
)

// StdinName is the file name that selects standard input.
const StdinName = "-"

const bufferSize = 64 << 10

// Open opens a file, or stdin if the name is StdinName. Closing the result does not close stdin, which may be nil.
func Open(name string, stdin io.Reader) (io.ReadCloser, error) {
	switch {
	case name != StdinName:
		return os.Open(name)
	case stdin == nil:
		return nil, errors.New("standard input is not available here: give the name of a file")
	}
	return io.NopCloser(stdin), nil
}

// Reader reads the decompressed content of a file, without a byte order mark of UTF-8.
type Reader struct {
	source io.Reader
	text   bool // only Plain is accepted
	// content is nil before the first use. It is not used if err is set.
	content    *bufio.Reader
	err        error
	kind       Kind
	compressed bool
}

// NewReader returns a Reader for content of any kind.
func NewReader(source io.Reader) *Reader { return &Reader{source: source} }

// NewText returns a Reader whose Read returns the [Kind.Refusal] if the content is not Plain.
func NewText(source io.Reader) *Reader { return &Reader{source: source, text: true} }

// Kind returns the kind of the content.
func (r *Reader) Kind() (Kind, error) {
	if r.content == nil {
		r.err = r.begin()
	}
	return r.kind, r.err
}

func (r *Reader) begin() (err error) {
	r.content = bufio.NewReaderSize(r.source, bufferSize)
	if r.kind, err = recognize(r.content); r.kind == gzipped {
		r.compressed = true
		var unpacked *gzip.Reader
		if unpacked, err = gzip.NewReader(r.content); err != nil {
			return damaged(err)
		}
		r.content = bufio.NewReaderSize(verified{bufio.NewReaderSize(unpacked, 2*bufferSize)}, bufferSize)
		r.kind, err = recognize(r.content)
	}
	if r.kind == marked {
		r.kind = Plain
		_, err = r.content.Discard(len(byteOrderMark))
	}
	if err == nil && r.text && r.kind != Plain {
		return r.kind.Refusal()
	}
	return err
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if _, err := r.Kind(); err != nil {
		return 0, err
	}
	return r.content.Read(p)
}

// Size returns the size of the content in bytes, or 0 if it is not known. It is only known for a regular file that is not
// compressed, and only after the first use of r.
func (r *Reader) Size() int64 {
	if file, ok := r.source.(*os.File); ok && r.content != nil && !r.compressed {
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

func damaged(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the compressed file is incomplete: %w", err)
	}
	return fmt.Errorf("decompressing the file: %w", err)
}
