package repl

import (
	"bufio"
	"encoding/gob"
	"fmt"
	"io"
	"iter"
	"os"
)

// maxSpool is the maximum size of the statements in a spool, in bytes. No transaction is that large. Only tests change it.
var maxSpool = 256 << 20

// spool stores statements in a file, so that those of a pipe can be read again.
type spool struct {
	file    *os.File
	writer  *bufio.Writer
	encoder *gob.Encoder
	size    int
	// full is set if statements were dropped because of maxSpool.
	full bool
}

// newSpool creates the file of a spool. The caller must close the spool and remove the file.
func newSpool(path string) (*spool, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	writer := bufio.NewWriterSize(file, 64<<10)
	return &spool{file: file, writer: writer, encoder: gob.NewEncoder(writer)}, nil
}

func (s *spool) add(statement Statement) error {
	if s.full = s.full || s.size+len(statement.Text) > maxSpool; s.full {
		return nil
	}
	s.size += len(statement.Text)
	if err := s.encoder.Encode(statement); err != nil {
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
		for decoder := gob.NewDecoder(s.file); err == nil; {
			var statement Statement
			if err = decoder.Decode(&statement); err == nil && !yield(statement, nil) {
				return
			}
		}
		if err != io.EOF {
			yield(Statement{}, fmt.Errorf("reading the temporary copy of the script: %w", err))
		}
	}
}

func (s *spool) close() error { return s.file.Close() }
