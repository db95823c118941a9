package verdict

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

func entryAt(index raft.Index, data []byte) raft.Entry {
	return raft.Entry{ID: raft.EntryID{Term: 1, Index: index}, Kind: raft.EntryCommand, Data: data}
}

func caseOf(t testing.TB, entry raft.Entry, cause string) *Case {
	t.Helper()
	c, err := NewCase(model.Entry{Entry: entry}, 2, cause)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func verdictOn(t testing.TB, index, at raft.Index, cause string) raft.Entry {
	t.Helper()
	c := caseOf(t, entryAt(index, nil), cause).Verdict()
	c.Version = command.LeastVersion(c)
	data, err := command.Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	return entryAt(at, data)
}

func TestBookFollowsTheLog(t *testing.T) {
	var book Book
	log, committed := []raft.Entry{entryAt(1, nil), entryAt(2, []byte("original"))}, raft.Index(2)
	book.Follow(func() raft.Index { return committed })
	want := func(text string) {
		t.Helper()
		if got, err := book.Replace(log); err != nil || len(got) != 2 || !strings.Contains(string(got[1].Data), text) {
			t.Errorf("got %v, %v; want %q", got, err, text)
		}
	}
	book.Stored([]raft.Entry{entryAt(3, nil), verdictOn(t, 2, 4, "lost")})
	if got, err := book.Replace(log); len(got) != 1 || err != nil {
		t.Errorf("before an uncommitted verdict: %v, %v", got, err)
	}
	if _, err := book.Replace(log[1:]); !errors.Is(err, ErrAwaited) {
		t.Errorf("at an uncommitted verdict: %v", err)
	}
	book.Stored([]raft.Entry{entryAt(3, nil)}) // of another leader
	want("original")
	book.Stored([]raft.Entry{verdictOn(t, 2, 4, "first"), verdictOn(t, 2, 5, "second")})
	committed = 5
	book.Forget(3)
	want("first")
	book.Forget(4)
	want("original")
}

func TestNoVerdictOnVerdicts(t *testing.T) {
	v := verdictOn(t, 1, 2, "")
	failure := caseOf(t, entryAt(1, In(v).GetVerdict().Replacement), "")
	if caseOf(t, v, "").CanFail() || failure.CanFail() || !failure.IsFailure {
		t.Error("a Verdict or a Failure can be replaced")
	}
}

// FuzzVerdict proves that any cause has a verdict, and that In finds what the decoder finds.
func FuzzVerdict(f *testing.F) {
	f.Add(verdictOn(f, 1, 2, "a").Data)
	f.Add([]byte("\xff" + strings.Repeat("ß", maxCause)))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := command.Decode(In(verdictOn(t, 1, 2, string(data))).GetVerdict().Replacement); err != nil {
			t.Error(err)
		}
		c, err := command.Decode(data)
		if found := In(entryAt(2, data)).GetVerdict(); (found != nil) != (c.GetVerdict() != nil) {
			t.Errorf("found %v in %v, %v", found, c, err)
		}
	})
}
