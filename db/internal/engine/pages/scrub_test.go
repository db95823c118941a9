package pages

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// execute executes SQL on a file with plain SQLite, and returns the content of the file.
func execute(t testing.TB, content []byte, sql string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	conn, err := sqlite.Open(path, sqlite.Options{})
	if err == nil {
		err = errors.Join(conn.Exec("pragma synchronous=off; pragma secure_delete=off;"+sql), conn.Close())
	}
	content, readErr := os.ReadFile(path)
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	return content
}

// usedFile returns a database with reserved bytes in its pages, whose deleted values consist of the letter z.
func usedFile(t testing.TB, reserved byte, rows string) []byte {
	empty := execute(t, nil, "pragma page_size=4096; pragma auto_vacuum=2; pragma user_version=1")
	empty[reservedOffset] = reserved
	binary.BigEndian.PutUint16(empty[fileHeaderSize+contentStart:], pageSize-uint16(reserved))
	// The shorter values leave fragments, and the overflow pages are used again.
	return execute(t, empty, `create table t(k integer primary key, a); create index i on t(a);
		with recursive n(k) as (select 1 union all select k + 1 from n where k < `+rows+`)
		insert into t select k, printf('%.*c', iif(k % 5, 10 + k % 30, k * 37 % 9000 + 10), 'z') from n;
		update t set a = printf('%.*c', length(a) - k % 4, 'a'); delete from t where k % 7 = 0; pragma incremental_vacuum`)
}

func scrubbed(content []byte) ([]byte, error) {
	result := make([]byte, len(content))
	_, err := Scrubbed(bytes.NewReader(content)).ReadAt(result, 0)
	return result, err
}

// The file has several pointer maps, whose places depend on the reserved bytes.
func TestScrubbed(t *testing.T) {
	for _, reserved := range []byte{0, 12} {
		file := usedFile(t, reserved, "2500")
		got, err := scrubbed(file)
		if err != nil {
			t.Fatal(err)
		}
		// No number of the format has the same byte three times.
		if remains := []byte("zzz"); !bytes.Contains(file, remains) || bytes.Contains(got, remains) || len(file) < 900*pageSize {
			t.Errorf("with %d reserved bytes, %d of %d remains are left in %d pages",
				reserved, bytes.Count(got, remains), bytes.Count(file, remains), len(file)/pageSize)
		}
		execute(t, got, `create temp table checked(passes check (passes));
			insert into checked select integrity_check = 'ok' from pragma_integrity_check;
			insert into checked select count(*) = 2143 and
				min(a = printf('%.*c', iif(k % 5, 10 + k % 30, k * 37 % 9000 + 10) - k % 4, 'a')) from t not indexed`)
	}
}

func TestFileWithoutMaps(t *testing.T) {
	if _, err := scrubbed(execute(t, nil, "create table t(a)")); !errors.Is(err, errFormat) {
		t.Errorf("the error is %v", err)
	}
}

// Whatever damage a file has, the scrubber ends, and only clears bytes.
func FuzzScrubbed(f *testing.F) {
	file := usedFile(f, 0, "70")
	for page := range uint32(len(file) / pageSize) {
		f.Add(page*pageSize, []byte{13, 0, 9, 0, 1, 0, 9, 1, 0, 0xff, 0xff})
		f.Add(pageSize+page*entrySize, []byte{laterOverflow, 0, 0, 0, byte(page + 3)})
		f.Add(page*pageSize+leafHeaderSize, []byte{0x0f, 0xff, 0xff, 0xff})
	}
	f.Fuzz(func(t *testing.T, offset uint32, damage []byte) {
		damaged := bytes.Clone(file)
		copy(damaged[int(offset)%len(file):], damage)
		got, err := scrubbed(damaged)
		for i := 0; err == nil && i < len(got); i++ {
			if got[i] != 0 && got[i] != damaged[i] {
				t.Fatalf("byte %d has become %d", i, got[i])
			}
		}
	})
}
