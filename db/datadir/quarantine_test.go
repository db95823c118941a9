package datadir

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/raft"
)

// FuzzParseQuarantine proves that any content of the file can be parsed, and that an accepted one has an index and a
// result chain.
func FuzzParseQuarantine(f *testing.F) {
	for _, seed := range []string{"", "{}", `{"ind`, "null", `[1]`, `{"index":-1,"mine":"a"}`, `{"index":1e99,"mine":"a"}`,
		`{"index":7,"mine":"0a","others":"0b","sound":[2,3],"generation":"4"}`, `{"index":7,"mine":"0a"} x`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		q, err := parseQuarantine(text)
		if err != nil {
			if !reflect.DeepEqual(q, Quarantine{}) {
				t.Errorf("%q is refused (%v) and read as %+v", text, err, q)
			}
			return
		}
		if q.Index == 0 || q.Mine == "" {
			t.Errorf("%q is read as %+v", text, q)
		}
		written, err := json.Marshal(q)
		if err != nil {
			t.Fatal(err)
		}
		same, err := parseQuarantine(written)
		again, failed := json.Marshal(same)
		if err := errors.Join(err, failed); err != nil || string(again) != string(written) {
			t.Errorf("%+v was written as %s and read as %+v: %v", q, written, same, err)
		}
	})
}

// TestDonors proves that only voters with the majority's chain replace a quarantined database, all voters if none of
// them remains, and none if there was no majority.
func TestDonors(t *testing.T) {
	voters := []raft.ID{1, 2, 3, 4, 5}
	for _, test := range []struct {
		q    Quarantine
		want []raft.ID
	}{
		{Quarantine{Others: "0b", Sound: []raft.ID{2, 4, 9}}, []raft.ID{2, 4}},
		{Quarantine{Others: "0b", Sound: []raft.ID{8, 9}}, voters},
		{Quarantine{Others: "0b"}, voters},
		{Quarantine{Unread: errors.New("torn")}, voters},
		{Quarantine{}, nil},
	} {
		if got := test.q.Donors(voters); !slices.Equal(got, test.want) {
			t.Errorf("%+v: got %v, want %v", test.q, got, test.want)
		}
	}
	if !slices.Equal(voters, []raft.ID{1, 2, 3, 4, 5}) {
		t.Errorf("the voters were changed to %v", voters)
	}
}
