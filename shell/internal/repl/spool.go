package repl

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
)

// maxSpool is the maximum size of the statements in a spool, in bytes. No transaction is that large. Only tests change it.
var maxSpool = 256 << 20

// spool stores statements in a file, so that those of a pipe can be read again.
type spool struct {
	file   *os.File
	writer *bufio.Writer
	size   int
	// full is set if statements were dropped because of maxSpool.
	full bool
}

// newSpool creates the file of a spool. The caller must close the spool and remove the file.
func newSpool(path string) (*spool, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &spool{file: file, writer: bufio.NewWriterSize(file, 64<<10)}, nil
}

func (s *spool) add(statement Statement) error {
	if s.full = s.full || s.size+len(statement.Text) > maxSpool; s.full {
		return nil
	}
	s.size += len(statement.Text)
	head := binary.AppendUvarint(s.writer.AvailableBuffer(), uint64(statement.Line))
	_, _ = s.writer.Write(binary.AppendUvarint(head, uint64(len(statement.Text)))) // the next call returns its error
	if _, err := s.writer.WriteString(statement.Text); err != nil {
		return fmt.Errorf("writing a temporary copy of the script: %w", err)
	}
	return nil
}

// all yields the statements in order. An error is the last element.
func (s *spool) all() iter.Seq2[Statement, error] {
	return func(yield func(Statement, error) bool) {
		err := s.writer.Flush()
		if err == nil {
			_, err = s.file.Seek(0, io.SeekStart)
		}
		for reader := bufio.NewReader(s.file); err == nil; {
			var statement Statement
			if statement, err = readSpooled(reader); err == nil && !yield(statement, nil) {
				return
			}
		}
		if err != io.EOF {
			yield(Statement{}, fmt.Errorf("reading the temporary copy of the script: %w", err))
		}
	}
}

// readSpooled reads the line, the length and the text of a statement. It returns io.EOF only after the last one.
func readSpooled(reader *bufio.Reader) (Statement, error) {
	line, err := binary.ReadUvarint(reader)
	if err != nil {
		return Statement{}, err
	}
	var text strings.Builder
	length, err := binary.ReadUvarint(reader)
	if err == nil {
		_, err = io.CopyN(&text, reader, int64(length))
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return Statement{Text: text.String(), Line: int(line)}, err
}

func (s *spool) close() error { return s.file.Close() }
