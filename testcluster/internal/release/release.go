package release

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Release is a commit whose stored data must open in all later ones.
type Release struct {
	// Commit is the full hash.
	Commit string
	// Version is the number in the changelog. The first release has none of its own.
	Version string
	// StoresOnly marks a release of which only the stored data must open. Its nodes need not share a cluster with later ones.
	StoresOnly bool
	// Execution is the newest execution version of the release, or 0 if it has none.
	Execution int
	// Databases and ArchiveKey report whether the release has named databases and encrypted archives.
	Databases, ArchiveKey bool
	// Outages reports whether a node continues without a damaged database.
	Outages bool
	// BackupAll reports whether the release has `backup --all` and restore keys.
	BackupAll bool
	// Logins and Journals report whether the shell stores logins, and journals of `sql --all-databases`.
	Logins, Journals bool
}

// All lists the releases, oldest first.
var All = []Release{
	{Commit: "72cd5932f63a950e261e11e29acda062d4fef879", StoresOnly: true},
	BeforeDatabases,
	{
		Commit: "46308c21334e786c0ca9a22bfb790103e6b81252", Version: "0.2.0", Execution: 3,
		Databases: true, ArchiveKey: true,
	},
	{
		Commit: "ee7004b81c94ddb21433f8a6d515e5cdcfbc488c", Version: "0.3.0", Execution: 4,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "e8b2c897ed619ff8df95ab39688aac941b53b5d9", Version: "0.4.0", Execution: 5,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "3faeaf53e72113fb65869c4b97a0243015996ed1", Version: "0.5.0", Execution: 6,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "144c98ff23228386a7e07704a574e2f5b40f0aad", Version: "0.6.0", Execution: 7,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "1805c4229c7ed0d626b90e18146417d1539f2113", Version: "0.7.0", Execution: 8,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "c27b45cfb273a39e39e073a3e9ab363431f38c59", Version: "0.8.0", Execution: 9,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "561f5bf74ae1f069953146995927614c36895d0d", Version: "0.9.0", Execution: 10,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "6d71680c5fff4ae93389baf1eb020fd8e5c86acf", Version: "0.10.0", Execution: 10,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "7b56a3ba1efd52cda4c0d720bfd7c24531868e03", Version: "0.11.0", Execution: 11,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
	{
		Commit: "ea6c82469f178817cf2a9ad677f687ee2401bd07", Version: "0.12.0", Execution: 12,
		Databases: true, ArchiveKey: true, Outages: true, BackupAll: true, Logins: true, Journals: true,
	},
}

// Newest returns the last release.
func Newest() Release { return All[len(All)-1] }

// BeforeDatabases is the last release without named databases.
var BeforeDatabases = Release{Commit: "d47e74e1b1482b0962bb5c0e91ee5fa7da9c4eef", Version: "0.1.0", Execution: 2}

// String returns the abbreviated hash.
func (r Release) String() string { return r.Commit[:7] }

// Source returns a directory with the files of the release.
func (r Release) Source() (string, error) {
	return r.cached("source", func(path string) error {
		root, err := Checkout()
		if err != nil {
			return err
		}
		packed, err := Run(root, "git", "archive", "--format=zip", r.Commit)
		if err != nil {
			return fmt.Errorf("release %s needs a clone with the full history (git fetch --unshallow): %w", r, err)
		}
		files, err := zip.NewReader(strings.NewReader(packed), int64(len(packed)))
		if err != nil {
			return err
		}
		return os.CopyFS(path, files)
	})
}

// Program returns the path of the release's rsqld.
func (r Release) Program() (string, error) {
	return r.ProgramWith(Local)
}

// ProgramWith returns the path of the release's rsqld as a toolchain builds it.
func (r Release) ProgramWith(toolchain Toolchain) (string, error) {
	return r.cached("rsqld-"+toolchain.String(), func(path string) error {
		source, err := r.Source()
		if err != nil {
			return err
		}
		return toolchain.Build(source, ".", path)
	})
}

// cached returns the path of a file or directory of the release. If it is missing, create writes it under a temporary name.
func (r Release) cached(name string, create func(path string) error) (string, error) {
	root, err := Checkout()
	if err != nil {
		return "", err
	}
	// The go command ignores directories that begin with an underscore.
	dir := filepath.Join(root, "bin", "verify", "_"+r.String())
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	temporary, err := os.MkdirTemp(dir, "incomplete-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(temporary)
	if err := create(filepath.Join(temporary, name)); err != nil {
		return "", fmt.Errorf("creating %s of %s: %w", name, r, err)
	}
	// The name exists if another process was faster.
	if err := os.Rename(filepath.Join(temporary, name), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return path, nil
}

// Checkout returns the root of the checkout that contains the working directory.
func Checkout() (string, error) {
	root, err := Run(".", "git", "rev-parse", "--show-toplevel")
	return strings.TrimSpace(root), err
}

// Run runs a tool in dir and returns its standard output. An error contains all output.
//
// The go command gets the options of the Makefile, also if another tool starts it. With them, the checkout and all
// releases share each compiled package that they have in common.
func Run(dir, tool string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	command := exec.Command(tool, args...)
	command.Dir, command.Stdout, command.Stderr = dir, &stdout, &stderr
	flags := os.Getenv("GOFLAGS") + " -trimpath -buildvcs=false"
	command.Env = append(command.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOFLAGS="+flags)
	if err := command.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(tool), strings.Join(args, " "), err, &stdout, &stderr)
	}
	return stdout.String(), nil
}
