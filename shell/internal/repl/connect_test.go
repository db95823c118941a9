package repl

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// runAtFake runs a script, and returns its messages and the address of its last .connect.
func runAtFake(t *testing.T, fake *fakeClient, script string) (messages, address string) {
	t.Helper()
	var stderr strings.Builder
	fake.prefix["SELECT 1 FROM"] = &answer{}
	s, err := New(Options{
		Client: fake, Stdout: io.Discard, Stderr: &stderr, KeepGoing: true,
		Members: func() []driver.Member { return []driver.Member{{ID: 1, Name: "n1", Address: "db1:4001"}} },
		Connect: func(_ context.Context, _, to string) (Client, error) {
			address = to
			return fake, nil
		},
	})
	if err == nil {
		err = s.Script(t.Context(), "", strings.NewReader(script))
	}
	if err != nil {
		t.Fatal(err)
	}
	return stderr.String(), address
}

func TestConnectNeedsNoPort(t *testing.T) {
	for node, want := range map[string]string{
		"db1": "db1:4001", "localhost": "localhost:4001", "db.example.net": "db.example.net:4001",
		"127.0.0.2": "127.0.0.2:4001", "::1": "[::1]:4001", "[::1]": "[::1]:4001", "db2:7": "db2:7",
	} {
		if messages, got := runAtFake(t, newFake(), ".connect "+node); got != want || messages != "" {
			t.Errorf("%s is at %q, want %q: %s", node, got, want, messages)
		}
	}
}

func TestWayOutOfChosenNode(t *testing.T) {
	for failure, isOfNode := range map[error]bool{
		driver.ErrUnreachable:                      true,
		&driver.Error{Class: driver.ClassNoQuorum}: true,
		&driver.Error{Class: driver.ClassStale}:    true,
		&driver.Error{Class: driver.ClassSQL}:      false,
	} {
		for _, node := range []string{"n1", "any"} {
			fake := newFake()
			fake.answers["select 2"] = &answer{err: failure}
			messages, _ := runAtFake(t, fake, ".connect "+node+"\nselect 2")
			if strings.Contains(messages, ".connect any") != (isOfNode && node != "any") {
				t.Errorf("%#v at %s: %s", failure, node, messages)
			}
		}
	}
}
