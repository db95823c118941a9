package engine

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/rsqld/rsqld/db/sqlite"
)

// After random entries, the database files are equal page by page, including FTS5 and R-tree tables, for all batches
// and restarts. Therefore a replica that is behind needs only the changed pages. In this test, SQLite overwrites
// deleted data, which could differ. The change counters in the header are ignored because they count batches.
func TestEqualPages(t *testing.T) {
	t.Parallel()
	w := &workload{Rand: rand.New(rand.NewPCG(11, 0))}
	l := w.log(t, 600)
	var want []byte
	for _, r := range comparedReplicas() {
		r.overwrite = true
		o := r.run(t, l)
		if o.err != nil {
			t.Fatal(o.err)
		}
		got, err := os.ReadFile(o.file)
		if err != nil {
			t.Fatal(err)
		}
		// Bytes 24 to 27 and 92 to 95 are the change counter, see https://sqlite.org/fileformat2.html#the_database_header.
		clear(got[24:28])
		clear(got[92:96])
		if want == nil {
			want = got
			continue
		}
		if len(got) != len(want) {
			t.Errorf("replica %s has %d pages, want %d", r.name, len(got)/sqlite.PageSize, len(want)/sqlite.PageSize)
			continue
		}
		for page := 0; page < len(want)/sqlite.PageSize; page++ {
			from, to := page*sqlite.PageSize, (page+1)*sqlite.PageSize
			if !bytes.Equal(got[from:to], want[from:to]) {
				t.Errorf("replica %s: page %d differs", r.name, page+1)
			}
		}
	}
}
