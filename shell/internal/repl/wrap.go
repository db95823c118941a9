package repl

import (
	"bytes"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// Wrap breaks the lines of a text that are wider than a terminal, between words if possible. It does not change other white
// space. A width of 0 means no limit.
func Wrap(message string, width int) string {
	if width <= 0 || text.LongestLineLen(message) <= width {
		return message
	}
	var b strings.Builder
	for line := range strings.Lines(message) {
		for {
			end, next := breakLine(line, width)
			b.WriteString(line[:end])
			if line = line[next:]; line == "" {
				break
			}
			b.WriteByte('\n')
		}
	}
	return b.String()
}

// wrapper wraps messages for a terminal. Each call of Write must contain a whole message. A message with control characters, such
// as a progress line, is not changed.
type wrapper struct {
	io.Writer
	width func() int
}

func (w wrapper) Write(message []byte) (int, error) {
	if bytes.ContainsAny(message, "\r\x1b") {
		return w.Writer.Write(message)
	}
	if _, err := io.WriteString(w.Writer, Wrap(string(message), w.width())); err != nil {
		return 0, err
	}
	return len(message), nil
}

// breakLine returns where a line must end, and where the next one begins.
func breakLine(line string, width int) (end, next int) {
	space, used := 0, 0
	for i, r := range line {
		if r == '\n' {
			break
		}
		if used += text.RuneWidth(r); used > width && i > 0 {
			if r == ' ' {
				return i, i + 1
			}
			if space > 0 {
				return space, space + 1
			}
			return i, i
		}
		if r == ' ' && strings.TrimLeft(line[:i], " ") != "" {
			space = i
		}
	}
	return len(line), len(line)
}
