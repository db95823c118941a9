package repl

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/shell/internal/wholefile"
)

// stdoutName is the file name that selects stdout.
const stdoutName = "-"

// levelLocal is the level at which a node exports its own state without asking a quorum.
const levelLocal = "local"

func exportCommands() []Command {
	return []Command{
		{".dump", "[--to FILE [--force]] [PATTERN …]",
			"write the database as SQL text; PATTERN selects tables, as for LIKE. The text has the state of one log index", 0, maxPatterns + 3, dotDump},
		{".backup", "[--force] [--quick] FILE",
			"write the database to a SQLite file; it has the state of one log index. - is stdout. --quick does not check the indexes", 1, 4, dotBackup},
	}
}

func dotBackup(ctx context.Context, s *Shell, args []string) (err error) {
	var o Backup
	o.Path, err = parseFile(exportCommands()[1], args, map[string]*bool{"--force": &o.Force, "--quick": &o.Quick})
	if err != nil {
		return err
	}
	return o.run(ctx, s)
}

// Backup is the Operation of .backup.
type Backup struct {
	Path         string
	Force, Quick bool
}

func (o Backup) run(ctx context.Context, s *Shell) error {
	x := &export{shell: s, verb: "backup", quick: o.Quick, did: "backed up", path: o.Path}
	return x.toFile(ctx, o.Force)
}

// export is a backup or a dump in progress.
type export struct {
	shell    *Shell
	verb     string
	quick    bool     // of a backup
	tables   []string // of a dump
	did      string   // verb of the closing line, such as "backed up"
	path     string
	progress *progress
	silent   bool // no progress is shown

	out     io.Writer
	index   uint64 // the log index of the content
	written int64
}

// toFile writes the export to stdout or to a file. The file appears under its name when it is complete.
func (x *export) toFile(ctx context.Context, force bool) error {
	if x.path == stdoutName {
		if x.shell.Terminal && x.verb == "backup" {
			return errors.New("cannot write a database to a terminal: give a file name, or redirect stdout")
		}
		if err := wholefile.CheckRedirected(x.shell.Stdout); err != nil {
			return err
		}
		out := bufio.NewWriterSize(x.shell.Stdout, 64<<10)
		return x.run(ctx, "stdout", out, out.Flush)
	}
	file, err := wholefile.Create(x.path, force)
	if err != nil {
		return err
	}
	finished := false
	err = x.run(ctx, x.path, file, func() error {
		if err := x.checkReplaced(ctx); err != nil {
			return err
		}
		finished = true
		return file.Finish()
	})
	if !finished {
		err = errors.Join(err, file.Drop())
	}
	return err
}

// indexDigits is by how many bytes two dumps of an empty database can differ, whose comments name an index.
const indexDigits = 16

// checkReplaced keeps the export of a database without tables from replacing a larger file. A node that has lost its
// disk starts with such a database, and the file may be the only copy.
func (x *export) checkReplaced(ctx context.Context) error {
	old, err := os.Stat(x.path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && old.Size() <= x.written+indexDigits {
		return nil
	}
	var tables int64
	if err == nil {
		err = x.shell.query(ctx, levelLocal, func(row []any) { tables, _ = row[0].(int64) },
			"SELECT count(*) FROM sqlite_schema WHERE type IN ('table', 'view') AND "+visibleObjects)
	}
	if err == nil && tables == 0 {
		return fmt.Errorf("the database %s has no tables, so %s is kept: restore that file, or delete it",
			x.shell.database(), x.path)
	}
	return err
}

// run fetches the export, writes it to w, calls finish and prints the closing line.
func (x *export) run(ctx context.Context, to string, w io.Writer, finish func() error) error {
	s := x.shell
	x.progress = newProgress(s.Stderr, s.Live, s.Now, x.verb, 0)
	stop := func() {}
	if !x.silent {
		x.progress.updateStage("waiting for " + nodeName(s.Client))
		stop = x.progress.keepShowing()
	}
	err := x.fetch(ctx, w)
	if err == nil {
		err = finish()
	}
	stop()
	if err == nil {
		did := fmt.Sprintf("%s%s as of index %d from %s to %s", x.did, s.namedDatabase(" database "), x.index, nodeName(s.Client), to)
		x.progress.closeBytes(did, x.written)
	}
	if err == nil && len(x.tables) == 0 { // afterwards, so that a nightly job still saves the database default
		err = s.checkOmitted(ctx, x.verb)
	}
	return err
}

// fetch requests the export and writes its parts to w.
func (x *export) fetch(ctx context.Context, w io.Writer) (err error) {
	x.out = w
	node, local := control.New(x.shell.Client.Control), x.shell.level == levelLocal
	if x.verb == "backup" {
		x.index, err = node.Backup(ctx, x, control.BackupOptions{Local: local, Quick: x.quick, Progress: x.stage})
	} else {
		x.index, err = node.Dump(ctx, x, control.DumpOptions{Local: local, Tables: x.tables, Progress: x.stage})
	}
	return err
}

// Write receives a part of the file.
func (x *export) Write(piece []byte) (int, error) {
	n, err := x.out.Write(piece)
	if err != nil {
		return n, fmt.Errorf("writing to %s: %w", x.path, err)
	}
	x.written += int64(n)
	if !x.silent {
		x.progress.updateBytes(x.written)
	}
	return n, nil
}

// stage shows what the node does before it sends the file.
func (x *export) stage(s control.BackupStage) {
	if !x.silent {
		x.progress.updateStage(fmt.Sprintf("%s is %s %s", nodeName(x.shell.Client), s.Stage, byteSize(s.Bytes)))
	}
	if s.Ready() && x.verb == "backup" {
		x.progress.expect(s.Bytes)
	}
	if s.Warning != "" {
		x.progress.warn("%s", s.Warning)
	}
}

// maxPatterns is the maximum number of patterns of .dump.
const maxPatterns = 64

// Dump is the Operation of .dump.
type Dump struct {
	Path     string // empty: the current output
	Force    bool
	Patterns []string
}

// dotDump writes the database as SQL text.
func dotDump(ctx context.Context, s *Shell, args []string) (err error) {
	var o Dump
	set := func(option, path string) bool {
		o.Path, o.Force = cmp.Or(path, o.Path), o.Force || option == "--force"
		return true
	}
	o.Patterns, err = parseOptions(args, []string{"--to", "--force"}, map[string]string{"--to": "a file name"}, set)
	if err == nil && o.Force && o.Path == "" {
		err = errors.New("--force requires --to")
	}
	if err != nil {
		return fmt.Errorf("%w; usage: .dump %s", err, exportCommands()[0].Usage)
	}
	return o.run(ctx, s)
}

func (o Dump) run(ctx context.Context, s *Shell) error {
	x := &export{shell: s, verb: "dump", did: "dumped", path: o.Path, tables: o.Patterns}
	out := s.sink()
	switch {
	case o.Path == stdoutName && s.Terminal:
		out = s.stdout() // it escapes what would steer the terminal
	case o.Path != "":
		return x.toFile(ctx, o.Force)
	}
	x.silent = s.Terminal && out.file == nil // the printed text shows the progress
	return x.run(ctx, out.name, out.Writer, out.Flush)
}
