package textfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/shell/internal/tempdir"
)

// File is a text that was checked completely.
type File struct {
	Encoding string // for example UTF-8, UTF-16LE or Windows-1252
	Guessed  bool   // nothing in the file names the encoding, so the user must be told
	Size     int64  // bytes that a Reader returns
	// Replaced counts the bytes of UTF-8 that are not valid, for each of which a Reader returns U+FFFD. The user must
	// be told. ReplacedLine is the line of the first one.
	Replaced     int64
	ReplacedLine int

	file     *os.File
	remove   bool // file is a copy that still has a name
	encoding userfile.Encoding
}

// Open reads a file, or stdin if the name is -. The encoding is detected if it is empty. The caller must close the result.
func Open(ctx context.Context, name string, stdin io.Reader, encoding string) (_ *File, err error) {
	f := &File{}
	if f.encoding, err = named(encoding); err != nil {
		return nil, err
	}
	source, err := userfile.Open(name, stdin)
	if err != nil {
		return nil, err
	}
	if file, ok := source.(*os.File); ok && userfile.IsRegular(file) {
		f.file = file
	} else {
		err = errors.Join(f.spool(userfile.Until(ctx, source)), source.Close())
	}
	if err == nil {
		err = f.check(ctx)
	}
	if err != nil {
		if name == userfile.StdinName {
			name = "standard input"
		}
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), f.Close())
	}
	return f, nil
}

// spool copies a pipe to a temporary file.
func (f *File) spool(source io.Reader) (err error) {
	if f.file, err = os.CreateTemp("", "rsqld-import-"); err != nil {
		return fmt.Errorf("creating a temporary copy: %w; TMPDIR selects its directory", err)
	}
	f.remove = os.Remove(f.file.Name()) != nil // Windows cannot remove an open file; elsewhere even a crash leaves nothing
	_, err = io.Copy(f.file, source)
	return tempdir.Explain(err)
}

// check reads all of the text and decides its encoding.
func (f *File) check(ctx context.Context) error {
	text := f.reader()
	found, err := survey(ctx, text)
	if err != nil {
		return err
	}
	given, used := f.encoding, text.Encoding()
	switch {
	case given != userfile.Encoding{} && given != used && !(isUTF16(given) && isUTF16(used)):
		return fmt.Errorf("the file begins with the byte order mark of %s, so it is not %s: leave out --encoding", used.Name, given.Name)
	case found.invalid == 0 || given == userfile.UTF8 || found.mostlyValid(text.Marked()):
		f.encoding, f.Encoding = used, used.Name
		f.Replaced, f.ReplacedLine = found.invalids, found.invalid
		f.Size = found.size + f.Replaced*int64(len("\ufffd")-1)
		return nil
	}
	if err := found.refusal(text.Marked()); err != nil {
		return err
	}
	f.encoding, f.Guessed = windows1252, true
	if err := f.check(ctx); err != nil {
		return fmt.Errorf("the file is not UTF-8, and %w; name it with --encoding", err)
	}
	return nil
}

// Reader returns the text from its beginning. Readers are independent of each other.
func (f *File) Reader() io.Reader {
	if f.Replaced > 0 {
		return transform.NewReader(f.reader(), runes.ReplaceIllFormed())
	}
	return f.reader()
}

func (f *File) reader() *userfile.Reader {
	return userfile.NewEncoded(io.NewSectionReader(f.file, 0, math.MaxInt64), f.encoding)
}

// Close closes the file and removes the copy of a pipe.
func (f *File) Close() error {
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	if f.remove {
		err = errors.Join(err, os.Remove(f.file.Name()))
	}
	return err
}
