package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// MaxSmall is the maximum size in bytes of the text that ReadFile and ReadAll return.
const MaxSmall = 1 << 20

// ReadFile returns the text of a small file, such as settings, a token or keys, with LF as its line end. Errors contain the path.
func ReadFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := ReadAll(file)
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadAll is like ReadFile for an open file.
func ReadAll(source io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(NewText(source), MaxSmall+1))
	if other, is := errors.AsType[refusal](err); is { // its advice is about data
		return nil, fmt.Errorf("the file is %s, but plain text is needed here", other.name)
	}
	if err != nil {
		return nil, err
	}
	if len(text) > MaxSmall {
		return nil, fmt.Errorf("the file is too large: the limit is %d MiB", MaxSmall>>20)
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n")), nil // files were joined, as certificates often are
}
