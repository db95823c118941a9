package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// maxSmall is the maximum size in bytes of the text that ReadFile returns.
const maxSmall = 1 << 20

// ReadFile returns the text of a small file, such as settings or a certificate, with LF as its line end. Errors contain the path.
// StdinName selects the standard input of the process.
func ReadFile(path string) ([]byte, error) {
	text, err := readLines(path)
	if err != nil {
		return nil, err
	}
	if err := checkBeginning(string(text)); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// readLines returns the decoded content of a small file, with LF as its line end.
func readLines(path string) ([]byte, error) {
	text, err := readDecoded(path)
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n")), err // files were joined, as certificates often are
}

// ReadScript is ReadFile for SQL. Its line ends are those of [Lines.NextSQL], so that values keep theirs.
func ReadScript(path string) (string, error) {
	text, err := readDecoded(path)
	if err != nil {
		return "", err
	}
	script, err := joinLines(string(text), (*Lines).NextSQL)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return script, nil
}

// readDecoded returns the decoded content of a small file, which the caller must not change.
func readDecoded(path string) ([]byte, error) {
	if path == StdinName {
		return readStdin()
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	text, err := readSmall(file)
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// readStdin keeps the text, because callers read their files again.
var readStdin = sync.OnceValues(func() ([]byte, error) { return readSmall(os.Stdin) })

func readSmall(source io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(NewText(source), maxSmall+1))
	if other, is := errors.AsType[refusal](err); is { // its advice is about data
		return nil, &ContentError{fmt.Errorf("the file is %s, but plain text is needed here", other.name)}
	}
	if err != nil {
		return nil, err
	}
	if len(text) > maxSmall {
		return nil, &ContentError{fmt.Errorf("the file is too large: at most %d bytes are allowed", maxSmall)}
	}
	return text, nil
}
