package userfile

import (
	"context"
	"errors"
	"io"
	"os"
)

// StdinName is the file name that selects standard input.
const StdinName = "-"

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

// IsRegular reports whether a file can be read again, and never makes its reader wait.
func IsRegular(file *os.File) bool {
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}

// Until returns a reader that ends with a context, also while it waits for a pipe. A regular file is returned as it is.
func Until(ctx context.Context, source io.Reader) io.Reader {
	if file, ok := source.(*os.File); ok && IsRegular(file) {
		return file
	}
	return readerUntil{ctx, source}
}

type readerUntil struct {
	ctx    context.Context
	source io.Reader
}

func (r readerUntil) Read(p []byte) (int, error) {
	var n int
	own, done := make([]byte, len(p)), make(chan error, 1) // an abandoned read must not write to p
	go func() {
		var err error
		n, err = r.source.Read(own)
		done <- err
	}()
	select {
	case err := <-done:
		return copy(p, own[:n]), err
	case <-r.ctx.Done():
		return 0, context.Cause(r.ctx)
	}
}
