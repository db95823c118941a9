package archive

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/snapshot"
)

// countedFile is a file in memory that counts the written bytes.
type countedFile struct {
	content []byte
	written int
}

func (f *countedFile) ReadAt(b []byte, at int64) (int, error) { return copy(b, f.content[at:]), nil }

func (f *countedFile) WriteAt(b []byte, at int64) (int, error) {
	f.written += len(b)
	return copy(f.content[at:], b), nil
}

func TestPatchWritesOnlyChangedBlocks(t *testing.T) {
	const block, size = snapshot.BlockSize, 9*snapshot.BlockSize + 7
	f := &countedFile{content: bytes.Repeat([]byte{1}, size)}
	clear(f.content[6*block : 7*block])
	want := slices.Clone(f.content)
	want[0], want[block], want[size-1] = 2, 2, 2
	clear(want[4*block : 5*block])
	p := &archivepb.Patch{
		Blocks:  []byte{1<<0 | 1<<1 | 1<<4 | 1<<6, 1 << 1},
		Content: slices.Concat(want[:2*block], make([]byte, 2*block), want[9*block:]),
	}
	m := snapshot.Manifest{Chunks: make([][32]byte, 1)}
	m.Size = size
	err := patch(f, &m, p, bytes.Repeat([]byte{9}, snapshot.ChunkSize))
	if err != nil || !bytes.Equal(f.content, want) || f.written != 3*block+7 {
		t.Errorf("%d bytes are written, equal: %t, %v", f.written, bytes.Equal(f.content, want), err)
	}
}

// A restore frees the objects that it has used, and still continues without reading one of them again.
func TestContinuesWithoutFreedObjects(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	u := newTestUploader(n)
	n.run("insert into t(b) values (randomblob(500000))")
	n.archive(u)
	for range 2 {
		n.run("insert into t(b) values (randomblob(5000))")
		n.do(u.shipper.step)
		u.require(n.Set.Applied())
		n.archive(u)
	}
	n.run("insert into t(b) values (1)")
	n.do(u.shipper.step)
	h, dir := historyOf(t, u), t.TempDir()
	if p, err := h.plan(Target{}); err != nil || len(p.snapshots) != 3 || len(p.log) == 0 {
		t.Fatalf("the plan is %+v, %v", p, err)
	}
	// Each attempt may read one more object.
	read, isSpent, interrupted := make(map[string]bool), false, errors.New("interrupted")
	u.config.Store = hooked{u.config.Store.(memory), func(_ context.Context, method, name string) error {
		if method != "get" {
			return nil
		} else if isSpent {
			return interrupted
		} else if read[name] {
			t.Fatalf("%s is read twice", name)
		}
		read[name], isSpent = true, true
		return nil
	}}
	for complete := 0; complete < 2; isSpent = false {
		if got, err := restore(t, u, h, Target{}, dir); got == content(t, n.Default()) {
			complete++
		} else if !errors.Is(err, interrupted) {
			t.Fatalf("the rows are %v, %v", got, err)
		}
	}
	for name := range read {
		if kept := readNote((&Restorer{Dir: dir}).path(name)); kept != "" && !strings.HasSuffix(name, manifest) {
			t.Errorf("%d bytes of %s remain", len(kept), name)
		}
	}
}
