package snapshot

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/raft/wal"
)

func arrivals(t testing.TB, dir string) *Arrivals {
	t.Helper()
	a, err := OpenArrivals(wal.OS(), dir)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func receive(t testing.TB, a *Arrivals, m *Manifest) *Incoming {
	t.Helper()
	in, err := a.Receive(*m)
	if err != nil {
		t.Fatal(err)
	}
	return in
}

// describe returns the manifest of content.
func describe(index raft.Index, content []byte) *Manifest {
	m := Describe(raft.SnapshotMeta{Applied: raft.EntryID{Term: 1, Index: index}, ConfigurationIndex: 1}, content, 0)
	return &m
}

// bring sends an Incoming up to most of its missing chunks, each as the difference from its outline, and returns the
// number of sent bytes.
func bring(t testing.TB, in *Incoming, content []byte, most int) (sent int) {
	t.Helper()
	for _, number := range in.Lacks() {
		if most--; most < 0 {
			break
		}
		offset, length := in.Manifest().Extent(number)
		outline, err := in.Outline(number, nil)
		if err != nil {
			t.Fatal(err)
		}
		blocks, differing, err := differences(content[offset:][:length], outline, nil)
		if err == nil {
			err = in.Put(t.Context(), number, blocks, differing)
		}
		if err != nil {
			t.Fatal(err)
		}
		sent += len(differing)
	}
	return sent
}

// install completes an Incoming and returns its content.
func install(t testing.TB, in *Incoming) []byte {
	t.Helper()
	place := filepath.Join(t.TempDir(), "installed")
	if err := errors.Join(in.Finish(), in.MoveTo(place), in.Close()); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(place)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func filesIn(t testing.TB, dir string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

// TestArrivalsSurviveEveryCut proves that received chunks are kept however often a transfer is interrupted, and by
// whatever. Only the content that changed meanwhile is sent twice. The result is exact, there is at most one file, and
// none after the installation.
func TestArrivalsSurviveEveryCut(t *testing.T) {
	seeds := uint64(12)
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		chance := rand.New(rand.NewPCG(seed, 7))
		dir := t.TempDir()
		a := arrivals(t, dir)
		content := random(seed, 5*ChunkSize+chance.IntN(ChunkSize))
		index, sent, changed, spoilt := raft.Index(10), 0, 0, 0
		for cut := 0; ; cut++ {
			in := receive(t, a, describe(index, content))
			if err := in.Recall(t.Context()); err != nil {
				t.Fatal(err)
			}
			sent += bring(t, in, content, 1+chance.IntN(2))
			if len(in.Lacks()) == 0 {
				if got := install(t, in); !bytes.Equal(got, content) {
					t.Fatalf("seed %d: the installed content differs from the sent one", seed)
				}
				break
			}
			if names := filesIn(t, dir); len(names) != 1 {
				t.Fatalf("seed %d: files %v", seed, names)
			}
			if chance.IntN(2) == 0 { // the stream breaks
				closeAll(t, in)
			} else { // the process is killed, possibly during a write
				if number := in.Lacks()[0]; chance.IntN(2) == 0 {
					offset, length := in.Manifest().Extent(number)
					if _, err := in.file.WriteAt(random(seed+9, length/2), offset); err != nil {
						t.Fatal(err)
					}
				}
				closeAll(t, in.file)
				a = arrivals(t, dir)
			}
			if chance.IntN(3) == 0 && cut < 6 { // another sender, or the same one later
				index += raft.Index(chance.IntN(3))
				for range 1 + chance.IntN(3) {
					content[chance.IntN(len(content))] ^= 1
					changed++
				}
				if chance.IntN(3) == 0 {
					spoilt += 2 * ChunkSize // the last chunk has another length, and so does the chunk at its position
					content = append(content, random(seed+5, chance.IntN(ChunkSize))...)
				}
			}
		}
		if most := 6*ChunkSize + changed*BlockSize + spoilt; sent > most {
			t.Errorf("seed %d: %d bytes were sent of %d, with %d changes in between", seed, sent, len(content), changed)
		}
		if names := filesIn(t, dir); len(names) != 0 {
			t.Errorf("seed %d: remaining files %v", seed, names)
		}
	}
}

// TestChunksAreKnownByTheirHash proves that a chunk is used at every position of the snapshot that has its hash,
// whatever its position in the file is.
func TestChunksAreKnownByTheirHash(t *testing.T) {
	a := arrivals(t, t.TempDir())
	one, two, three := random(1, ChunkSize), random(2, ChunkSize), random(3, ChunkSize)
	in := receive(t, a, describe(5, slices.Concat(one, two, three)))
	bring(t, in, slices.Concat(one, two, three), 3)
	closeAll(t, in)
	content := slices.Concat(two, one, random(4, ChunkSize), one, one[:7])
	in = receive(t, a, describe(6, content))
	if err := in.Recall(t.Context()); err != nil {
		t.Fatal(err)
	}
	if lacks := in.Lacks(); len(lacks) > 3 { // chunk two is written to the position of chunk one before that is moved
		t.Errorf("it lacks %v", lacks)
	}
	bring(t, in, content, 9)
	if !bytes.Equal(install(t, in), content) {
		t.Error("the installed content differs from the sent one")
	}
	same := bytes.Repeat(one, 4)
	in = receive(t, a, describe(7, same))
	if sent := bring(t, in, same, 9); sent != ChunkSize {
		t.Errorf("%d bytes of a repetitive content were sent", sent)
	}
	if !bytes.Equal(install(t, in), same) {
		t.Error("the installed content differs from the sent one")
	}
}

// TestOwnDatabaseIsASource proves that chunks of the node's own database are not requested, and that only the changed
// pages of a chunk are sent.
func TestOwnDatabaseIsASource(t *testing.T) {
	conn, _ := database(t)
	image := takeImage(t, conn, t.TempDir())
	content := make([]byte, image.Meta().Size)
	if _, err := image.ReadAt(content, 0); err != nil {
		t.Fatal(err)
	}
	if err := conn.Exec("update t set b = randomblob(2000) where id = 701"); err != nil {
		t.Fatal(err)
	}
	a := arrivals(t, t.TempDir())
	in := receive(t, a, image.Manifest())
	if err := in.Gather(t.Context(), conn); err != nil {
		t.Fatal(err)
	}
	if err := conn.Exec("begin immediate; rollback"); err != nil {
		t.Errorf("a transaction is open: %v", err)
	}
	lacks := in.Lacks()
	if len(lacks) == 0 || len(lacks) == len(image.Manifest().Chunks) {
		t.Errorf("it lacks %v of %d chunks", lacks, len(image.Manifest().Chunks))
	}
	if sent := bring(t, in, content, len(lacks)); sent == 0 || sent > 3*BlockSize {
		t.Errorf("%d bytes were sent of %d", sent, len(content))
	}
	if s := in.Sources(); s.Own+s.Received != int64(len(content)) || s.Kept != 0 {
		t.Errorf("sources %+v of %d bytes", s, len(content))
	}
	if !bytes.Equal(install(t, in), content) {
		t.Error("the installed content differs from the sent one")
	}
	closeAll(t, image)
}

// TestArrivalsAreBounded proves that only one snapshot is received at a time, that an obsolete file is removed, and
// that the largest of several old files is kept. Files with other names are not removed.
func TestArrivalsAreBounded(t *testing.T) {
	dir := t.TempDir()
	for name, size := range map[string]int{"incoming-7.sqlite": 10, "incoming-8.sqlite": 3 * BlockSize, "incoming-x.sqlite": 99999,
		"incoming-9.txt": 1, "outgoing-1.sqlite": 1} {
		if err := os.WriteFile(filepath.Join(dir, name), random(1, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := arrivals(t, dir)
	if names := filesIn(t, dir); !slices.Equal(names, []string{"incoming-8.sqlite", "incoming-9.txt", "outgoing-1.sqlite"}) {
		t.Fatalf("files %v", names)
	}
	in := receive(t, a, describe(20, random(1, 3*BlockSize)))
	if _, err := a.Receive(*in.Manifest()); !errors.Is(err, errTaken) {
		t.Errorf("a second one: %v", err)
	}
	if err := errors.Join(in.Recall(t.Context()), a.Discard(99)); err != nil || len(in.Lacks()) != 0 {
		t.Errorf("%v, it lacks %v", err, in.Lacks())
	}
	closeAll(t, in)
	for _, left := range []int{3, 2} { // below 20, and below 21
		if err := a.Discard(raft.Index(23 - left)); err != nil || len(filesIn(t, dir)) != left {
			t.Errorf("below %d: %v, files %v", 23-left, err, filesIn(t, dir))
		}
	}
	in = receive(t, a, describe(22, random(1, 9)))
	closeAll(t, in)
	if names := filesIn(t, dir); len(names) != 2 {
		t.Errorf("there are files although nothing was received: %v", names)
	}
}

// sick is a disk on which syncs fail.
type sick struct{ wal.Files }

type sickFile struct{ wal.File }

var errSick = errors.New("input/output error")

func (s sick) Open(name string, flag int) (wal.File, error) {
	file, err := s.Files.Open(name, flag)
	return sickFile{file}, err
}

func (sickFile) Sync() error { return errSick }

// TestFailedSyncIsNotTrusted proves that a file that could not be synced is removed, and that the next transfer starts
// from the beginning.
func TestFailedSyncIsNotTrusted(t *testing.T) {
	dir := t.TempDir()
	a, err := OpenArrivals(sick{wal.OS()}, dir)
	if err != nil {
		t.Fatal(err)
	}
	content := random(1, 100)
	in := receive(t, a, describe(5, content))
	bring(t, in, content, 1)
	if err := in.Finish(); !errors.Is(err, errSick) {
		t.Errorf("finished: %v", err)
	}
	closeAll(t, in)
	if names := filesIn(t, dir); len(names) != 0 {
		t.Errorf("remaining files %v", names)
	}
	in = receive(t, a, describe(5, content))
	if len(in.Lacks()) != 1 {
		t.Error("content that was not synced is used")
	}
	closeAll(t, in)
}

// TestWrongBlocks proves that blocks that do not produce the chunk are refused, and that the whole chunk is then
// requested.
func TestWrongBlocks(t *testing.T) {
	a := arrivals(t, t.TempDir())
	content := random(1, ChunkSize)
	in := receive(t, a, describe(5, content))
	bring(t, in, content, 1)
	closeAll(t, in)
	content[77] ^= 1
	in = receive(t, a, describe(6, content))
	defer closeAll(t, in)
	if outline, err := in.Outline(0, nil); err != nil || len(outline) != maxOutline {
		t.Fatalf("an outline of %d bytes: %v", len(outline), err)
	}
	if err := in.Put(t.Context(), 0, make([]byte, 32), nil); !errors.Is(err, errChunk) {
		t.Errorf("without the block that differs: %v", err)
	}
	if outline, err := in.Outline(0, nil); err != nil || len(outline) != 0 {
		t.Errorf("an outline of %d bytes: %v", len(outline), err)
	}
	if sent := bring(t, in, content, 1); sent != ChunkSize || len(in.Lacks()) != 0 {
		t.Errorf("%d bytes were sent, it lacks %v", sent, in.Lacks())
	}
}
