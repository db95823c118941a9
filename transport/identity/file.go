package identity

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// WriteSecret writes a file that only its owner can read (mode 0600; on Windows the access list of the directory
// applies). It replaces path atomically and durably: after a crash the file has its old or its new content.
func WriteSecret(path string, content []byte) error {
	return write(path, content, 0o600, syncDirectory)
}

func writePublic(path string, content []byte) error {
	return write(path, content, 0o644, syncDirectory)
}

// write writes a temporary file in the same directory, syncs it, renames it to path, and calls syncDir.
func write(path string, content []byte, mode os.FileMode, syncDir func(dir string) error) error {
	dir := filepath.Dir(path)
	// CreateTemp creates the file with mode 0600, so that others can never read a secret.
	file, err := os.CreateTemp(dir, filepath.Base(path)+".*.new")
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	_, err = file.Write(content)
	if err == nil {
		err = file.Chmod(mode)
	}
	if err == nil {
		err = file.Sync()
	}
	if closed := file.Close(); err == nil {
		err = closed
	}
	if err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("writing %s: %w", path, err), os.Remove(file.Name()))
	}
	if err := syncDir(dir); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

// makeDirectory creates dir for its owner only, and makes its name durable.
func makeDirectory(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating %s: %w", dir, err)
	}
	if err := syncDirectory(filepath.Dir(dir)); err != nil {
		return fmt.Errorf("creating %s: %w", dir, err)
	}
	return nil
}

// syncDirectory makes the names in dir durable. Windows has no such call, but NTFS journals names itself.
func syncDirectory(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
