package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/userfile"
	"github.com/rsqld/rsqld/shell/internal/wholefile"
	"github.com/rsqld/rsqld/transport/identity"
)

// userCertificate writes a credential file that only its owner can read.
func (e *Environment) userCertificate(
	ctx context.Context, t target, path, action, name string, o control.UserOptions,
) error {
	path = userfile.Joinable(path)
	isTaken, err := hasOtherContent(path)
	if err != nil {
		return usageError("--output cannot replace %s: %w", path, err)
	}
	return e.administer(ctx, t, func(c control.Client) error {
		issue := c.NewCredential
		if action == "add" {
			issue = c.AddUser
		}
		text, err := issue(ctx, name, o)
		if err == nil && isTaken {
			err = e.moveAside(path)
		}
		if err != nil {
			return err
		}
		if err := identity.WriteSecret(path, []byte(text)); err != nil {
			return err
		}
		fmt.Fprintf(e.Stderr, "wrote %s; use it with --cred %s\n", path, path)
		return nil
	})
}

// hasOtherContent reports whether a file exists, and is neither empty nor a credential. It fails for one that cannot be
// moved without harm, such as a database whose newest rows are in its journal.
func hasOtherContent(path string) (bool, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case !info.Mode().IsRegular():
		return false, errors.New("it is not a regular file: choose another path")
	}
	if _, err := identity.LoadCredential(path); err == nil || info.Size() == 0 {
		return false, nil
	}
	return true, wholefile.CheckJournals(path)
}

// moveAside gives a file a name that no other one has.
func (e *Environment) moveAside(path string) error {
	kept, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.replaced")
	if err != nil {
		return fmt.Errorf("keeping the content of %s: %w", path, err)
	}
	if err = kept.Close(); err == nil {
		err = os.Rename(path, kept.Name())
	}
	if err != nil {
		return errors.Join(err, os.Remove(kept.Name()))
	}
	e.warnf("%s was no credential, and is kept as %s", path, kept.Name())
	return nil
}
