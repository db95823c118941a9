package migrate

import (
	"archive/tar"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/sqlite"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Unpack returns a new directory with the stores that testdata/README.md describes.
func Unpack(t testing.TB) string {
	t.Helper()
	packed, err := os.Open("testdata/stores.tar.zst")
	check(t, err)
	defer packed.Close()
	plain, err := zstd.NewReader(packed)
	check(t, err)
	defer plain.Close()
	dir, archive := t.TempDir(), tar.NewReader(plain)
	for {
		header, err := archive.Next()
		if err == io.EOF {
			for _, node := range []string{"single", "n1", "n2", "n3"} {
				expire(t, filepath.Join(dir, node, "tls"))
			}
			return dir
		}
		check(t, err)
		content, err := io.ReadAll(archive)
		check(t, err)
		path := filepath.Join(dir, header.Name)
		check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)))
	}
}

// expire makes the certificate of a node one that has expired, as the stored ones do after 90 days. The tests then take the
// same path on every date.
func expire(t testing.TB, dir string) {
	t.Helper()
	authority, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"))
	check(t, err)
	path := filepath.Join(dir, "node.crt")
	node, err := tls.LoadX509KeyPair(path, filepath.Join(dir, "node.key"))
	check(t, err)
	node.Leaf.NotAfter = node.Leaf.NotBefore.Add(time.Minute)
	der, err := x509.CreateCertificate(rand.Reader, node.Leaf, authority.Leaf, node.Leaf.PublicKey, authority.PrivateKey)
	check(t, err)
	check(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
}

// behind returns the directory of the single node with its early database, and the path of its expected rows.
func behind(t testing.TB) (dir, want string) {
	stores := Unpack(t)
	dir = filepath.Join(stores, "single")
	check(t, errors.Join(os.RemoveAll(filepath.Join(dir, "db")), os.Rename(filepath.Join(stores, "early"), filepath.Join(dir, "db"))))
	return dir, filepath.Join(stores, "single.sqlite")
}

func start(t testing.TB, dir string) error {
	d, err := datadir.Open(dir)
	check(t, err)
	defer d.Close()
	return Start(t.Context(), d, slog.New(slog.DiscardHandler))
}

// Files returns the hashes of all files in a directory, except for those of an incomplete migration.
func Files(t testing.TB, dir string) map[string][sha256.Size]byte {
	files := make(map[string][sha256.Size]byte)
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasPrefix(name, stagingDir) {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = sha256.Sum256(content)
		return err
	}))
	return files
}

// refused expects that a start fails with a message and leaves no trace.
func refused(t *testing.T, dir, says string) {
	t.Helper()
	before := Files(t, dir)
	if err := start(t, dir); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("the error is %v, want %q", err, says)
	}
	if _, err := os.Stat(filepath.Join(dir, stagingDir)); err == nil || !maps.Equal(before, Files(t, dir)) {
		t.Error("the directory has changed")
	}
}

// rowsOf returns the rows of queries with their types, one line for each.
func rowsOf(t testing.TB, path string, queries ...string) (lines []string) {
	t.Helper()
	conn, err := openUnchanged(path)
	check(t, err)
	defer conn.Close()
	for _, sql := range queries {
		check(t, query(conn, sql, func(row *sqlite.Stmt) error {
			line := sql
			for i := range row.ColumnCount() {
				line += fmt.Sprintf(" %v", row.Column(i))
			}
			lines = append(lines, line)
			return nil
		}))
	}
	return lines
}

// SameRows compares the database of a converted directory with a backup of the old program.
func SameRows(t testing.TB, dir, backup string, more ...string) {
	t.Helper()
	queries := append(more, "SELECT name, sql FROM sqlite_schema WHERE name NOT GLOB '_rsqld*' AND tbl_name NOT GLOB '_rsqld*' ORDER BY name",
		"SELECT * FROM vals", "SELECT * FROM pairs", "SELECT rowid, * FROM child", "SELECT * FROM boxes", "SELECT rowid, * FROM raw",
		"SELECT rowid, * FROM texts WHERE texts MATCH 'note OR dice' ORDER BY rowid", "SELECT * FROM repeated", "SELECT * FROM sqlite_sequence",
		"PRAGMA user_version", "PRAGMA integrity_check")
	got, want := rowsOf(t, databaseFile(filepath.Join(dir, "db"), "1"), queries...), rowsOf(t, backup, queries...)
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("row %d is\n%s\nand the old program had\n%s", i, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("%d rows, and the old program had %d", len(got), len(want))
	}
}
