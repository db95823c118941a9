package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/db/userfile"
)

// statementWords are the words with which SQL statements begin.
var statementWords = strings.Fields(`alter analyze attach begin commit create delete detach drop end explain insert pragma reindex release
	replace rollback savepoint select update vacuum values with`)

// checkDemoFile returns an error that names the right command if a file is neither a database nor a dump. It reads only the
// beginning, before a cluster is started.
func checkDemoFile(path string) (err error) {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	content := userfile.NewReader(file)
	switch kind, err := content.Kind(); {
	case err != nil:
		return fmt.Errorf("reading %s: %w", path, err)
	case kind == userfile.SQLite:
		return nil
	case kind != userfile.Plain:
		return fmt.Errorf("%s is no SQLite database: %w", path, kind.Refusal())
	}
	beginning, err := io.ReadAll(io.LimitReader(content, 1<<20))
	if err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return checkDemoText(path, string(beginning))
}

func checkDemoText(path, text string) error {
	tokens := sqltext.NewScanner(text)
	first, second := tokens.Next(), tokens.Next()
	switch {
	case first.Kind == sqltext.End, first.Is("pragma") && second.Is("foreign_keys", "defer_foreign_keys"),
		first.Is("begin") && (second.Is("transaction") || second.Kind == sqltext.Semicolon):
		return nil // the restore decides whether it is a dump
	case strings.Contains(text, "\x00"):
		return fmt.Errorf("%s is no SQLite database, and no text; an encrypted database must be decrypted first", path)
	case first.Text == ".", first.Is(statementWords...) && second.Text != ",":
		return fmt.Errorf("%s is no SQLite database but a script: run it with `.read %s` in the shell of `rsqld demo`, or on a cluster with `rsqld sql -f FILE`", path, word(path))
	}
	return fmt.Errorf("%s is no SQLite database: if it contains CSV or JSON, load it with `.import %s TABLE` in the shell of `rsqld demo` or `rsqld sql`", path, word(path))
}
