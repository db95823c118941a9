package repl_test

import (
	"context"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

const frameRows, frames = 100, 3

// framedRows is a client whose rows arrive in frames, and the file that receives them.
type framedRows struct {
	oneRow
	t                   *testing.T
	rows, lines, writes int
}

func (f *framedRows) Execute(context.Context, driver.Request) (repl.Results, error) {
	f.next = true
	return f, nil
}

func (f *framedRows) HasBufferedRow() bool { return f.rows%frameRows != 0 }

func (f *framedRows) Next() bool {
	if !f.HasBufferedRow() && f.lines < f.rows {
		f.t.Errorf("the shell waits after %d rows, and has written %d lines", f.rows, f.lines)
	}
	f.rows++
	return f.rows <= frames*frameRows
}

func (f *framedRows) Write(b []byte) (int, error) {
	f.writes, f.lines = f.writes+1, f.lines+strings.Count(string(b), "\n")
	return len(b), nil
}

// A file gets the rows of a frame at once, before the shell waits for the next one.
func TestRowsAreWrittenByFrame(t *testing.T) {
	f := &framedRows{t: t}
	shell, err := repl.New(repl.Options{Client: f, Stdout: f, Stderr: t.Output()})
	if err == nil {
		err = shell.Script(t.Context(), "rows.sql", strings.NewReader(".headers off\nSELECT city, people FROM cities;"))
	}
	if err != nil || f.writes != frames || f.lines != frames*frameRows {
		t.Errorf("%d lines in %d writes: %v", f.lines, f.writes, err)
	}
}
