package userfile

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Lines reads the lines of an SQL script. If the first line end outside of quotes is a CR alone, each such CR becomes LF.
// Otherwise it stays, because it may be a part of a value.
type Lines struct {
	r       *bufio.Reader
	longest int
	// ends contains the bytes that end a line. It is empty until the first line was read.
	ends string
	// keepsCRLF reports that the first line end outside of quotes is LF alone, or that KeepCR was called.
	keepsCRLF bool
}

// NewLines returns the Lines of a text. A line may have about longest bytes.
func NewLines(text io.Reader, longest int) *Lines {
	return &Lines{r: bufio.NewReaderSize(text, bufferSize), longest: longest}
}

// KeepCR makes only LF end a line, as in SQL that is not from a file.
func (l *Lines) KeepCR() { l.ends, l.keepsCRLF = "\n", true }

// NextSQL is Next, but undoes what an editor on Windows does to a script: if the first line end outside of quotes is
// CR LF, each CR LF becomes LF. In a script with LF it stays, because there it is a part of a value.
func (l *Lines) NextSQL() (string, error) {
	line, err := l.Next()
	if l.ends != "" && !l.keepsCRLF {
		line = strings.ReplaceAll(line, "\r\n", "\n")
	}
	return line, err
}

// Next returns a line with its end, or the last one with io.EOF. The first line does not end within quotes.
func (l *Lines) Next() (string, error) {
	if l.ends == "" {
		begin, _ := l.r.Peek(2) // a Reader repeats its error, so the next read returns it
		if err := checkBeginning(string(begin)); err != nil {
			return "", err
		}
	}
	var line []byte
	closing := "" // ends the quote that is open at the end of the line so far
	for {
		from := len(line)
		var err error
		if line, err = l.appendLine(line); err != nil {
			return string(line), err
		}
		if l.ends == "" && !bytes.HasPrefix(bytes.TrimLeft(line, " \t"), []byte(".")) {
			closing = openQuote(closing, string(line[from:]))
			if closing != "" {
				continue
			}
		}
		switch end := len(line) - 1; {
		case line[end] == '\r':
			l.ends, line[end] = "\r\n", '\n'
		case l.ends == "":
			l.ends, l.keepsCRLF = "\n", !bytes.HasSuffix(line, []byte("\r\n"))
		}
		return string(line), nil
	}
}

// HasLine reports whether Next can return without waiting for the source.
func (l *Lines) HasLine() bool {
	buffered, _ := l.r.Peek(l.r.Buffered()) // buffered bytes are always available
	return l.ends != "" && bytes.IndexByte(buffered, '\n') >= 0
}

// appendLine appends the bytes up to the next possible line end. CR LF is one.
func (l *Lines) appendLine(line []byte) ([]byte, error) {
	ends := cmp.Or(l.ends, "\r\n")
	for len(line) <= l.longest {
		if _, err := l.r.Peek(1); err != nil {
			return line, err
		}
		part, _ := l.r.Peek(l.r.Buffered()) // buffered bytes are always available
		end := bytes.IndexAny(part, ends)
		if end >= 0 {
			part = part[:end+1]
		}
		line = append(line, part...)
		_, _ = l.r.Discard(len(part))
		if end < 0 {
			continue
		}
		if line[len(line)-1] == '\n' {
			return line, nil
		}
		next, err := l.r.ReadByte()
		switch {
		case err == io.EOF:
			return line, nil
		case err != nil:
			return line, err
		case next == '\n':
			return append(line, next), nil
		}
		return line, l.r.UnreadByte()
	}
	return nil, fmt.Errorf("a line is longer than %d MiB", l.longest>>20)
}

// openQuote returns the text that closes the quote in which a part of a statement ends, or "". closing is the result for the part
// before it.
func openQuote(closing, part string) string {
	_, part, closed := strings.Cut(part, closing)
	if !closed {
		return closing
	}
	s := sqltext.NewScanner(part)
	for t := s.Next(); t.Kind != sqltext.End; t = s.Next() {
		if t.Open {
			return t.Closing()
		}
	}
	return ""
}

var errMixedEnds = errors.New("a comment ends with CR alone and other lines with LF, so the text after it would be ignored: " +
	"save the file with one kind of line end")

// CheckComments returns an error if a comment between statements hides what an editor shows as the next line. The text must begin
// between statements.
func CheckComments(text string) error {
	if !strings.Contains(strings.TrimRight(text, "\r\n"), "\r") {
		return nil
	}
	s, between := sqltext.NewScanner(text), true
	for t := s.Token(); t.Kind != sqltext.End; t = s.Token() {
		switch {
		case t.Kind != sqltext.Comment && t.Kind != sqltext.Space:
			between = t.Kind == sqltext.Semicolon
		case between && strings.HasPrefix(t.Text, "--"):
			if _, hidden, _ := strings.Cut(t.Text, "\r"); sqltext.Skip(strings.ReplaceAll(hidden, "\r", "\n")) != "" {
				return errMixedEnds
			}
		}
	}
	return nil
}

// Script returns a whole script with the line ends of [Lines], or the error of [CheckComments].
func Script(text string) (string, error) { return joinLines(text, (*Lines).Next) }

func joinLines(text string, next func(*Lines) (string, error)) (string, error) {
	if !strings.Contains(text, "\r") {
		return text, checkBeginning(text)
	}
	var all strings.Builder
	all.Grow(len(text))
	for lines := NewLines(strings.NewReader(text), len(text)); ; {
		line, err := next(lines)
		if all.WriteString(line); err == io.EOF {
			return all.String(), CheckComments(all.String())
		} else if err != nil {
			return "", err
		}
	}
}
