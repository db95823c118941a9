package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

const (
	someCluster  = "0123456789abcdef0123456789abcdef"
	otherMember  = "10.0.0.2:4001"
	localNode    = `{"format":1,"cluster":"` + someCluster + `","node":1,"address":"127.0.0.1:4001"}`
	listOfOthers = `{"format":1,"cluster":"` + someCluster + `","addresses":["` + otherMember + `"]}`
)

// inNodeDirectory changes to a directory in which a first node has run.
func inNodeDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir(defaultData, 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, defaultData, "node.json", localNode)
	writeFile(t, defaultData, "admin.pem", "")
	writeFile(t, defaultData, memberListFile, listOfOthers)
}

// withLocalFailure returns the world of a command in which only otherMember works, and the addresses that it tries.
func withLocalFailure(line string, failure error) (w *world, tried *[]string) {
	w = newWorld(strings.Fields(line)...)
	w.variables = map[string]string{}
	w.cluster.rows = map[string][][]any{"survey": {{`{"well":true}`}}}
	tried = new([]string)
	w.connect = func(t target) (cluster, error) {
		*tried = append(*tried, t.address)
		if t.address == otherMember {
			return w.cluster, nil
		}
		return &fakeCluster{refuse: failure}, nil
	}
	return w, tried
}

func TestCommandsAskAnotherMember(t *testing.T) {
	inNodeDirectory(t)
	for _, line := range []string{
		"nodes", "sessions", "verify", "remove n1", "transfer", "set a=b", "time", "incidents", "top",
		"token list", "upgrade", "ca rotate", "user list", "database list", "status",
		"nodes --token @token", "nodes --cred rsqld-data/admin.pem",
	} {
		w, tried := withLocalFailure(line, driver.ErrUnreachable)
		w.run()
		if !slices.Equal(*tried, []string{defaultAddress, otherMember}) {
			t.Errorf("%s tries %q: %s", line, *tried, w.err.String())
		}
		mustContain(t, w.err.String(), "note: the local node does not answer; asking n1 at ")
	}
	w, _ := withLocalFailure("status", driver.ErrUnreachable)
	mustContain(t, w.output(t, exitUsage), "The cluster is healthy")
}

func TestCommandsAskOnlyTheirNode(t *testing.T) {
	inNodeDirectory(t)
	const advice = "use --addr " + otherMember
	for line, says := range map[string]string{
		"health": advice, "status --may-stop n2": advice, "sql -c .nodes": advice, "sql": advice, "backup file": advice,
		"dump": advice, "nodes --addr " + defaultAddress: "", "status " + defaultAddress: "",
	} {
		w, tried := withLocalFailure(line, driver.ErrUnreachable)
		mustContain(t, w.output(t, exitUsage), "cannot reach", says)
		if !slices.Equal(*tried, []string{defaultAddress}) {
			t.Errorf("%s tries %q", line, *tried)
		}
	}
	w, tried := withLocalFailure("nodes", errors.Join(driver.ErrUnreachable, &driver.Error{Class: driver.ClassDenied}))
	if said := w.output(t, exitUsage); len(*tried) != 1 || strings.Contains(said, "--addr") {
		t.Errorf("after a refusal, it tries %q and says %s", *tried, said)
	}
}

// If a node of another cluster has the local address, it is unknown which cluster the user means.
func TestStrangerAtLocalAddress(t *testing.T) {
	inNodeDirectory(t)
	w, tried := withLocalFailure("remove n1", errors.Join(driver.ErrUnreachable, identity.ErrUntrusted))
	mustContain(t, w.output(t, exitUsage), "not trusted", "use --addr "+otherMember)
	if len(*tried) != 1 {
		t.Errorf("it tries %q", *tried)
	}
}

// A user's credential reaches the default port, so it does not belong to the cluster of a node with another one.
func TestCredentialOfAnotherNode(t *testing.T) {
	inNodeDirectory(t)
	writeFile(t, defaultData, "node.json", strings.Replace(localNode, ":4001", ":5001", 1))
	w, tried := withLocalFailure("nodes --token @token", driver.ErrUnreachable)
	mustContain(t, w.output(t, exitUsage), "use --addr HOST:PORT")
	if len(*tried) != 1 {
		t.Errorf("it tries %q", *tried)
	}
}

func TestUnusableMemberList(t *testing.T) {
	inNodeDirectory(t)
	for _, list := range []string{
		"", "null", listOfOthers[:len(listOfOthers)-3],
		strings.Replace(listOfOthers, `"format":1`, `"format":2`, 1),
		strings.Replace(listOfOthers, "0123", "3210", 1),
		strings.Replace(listOfOthers, `"addresses"`, `"epoch":"1-0123456789abcdef","addresses"`, 1),
		strings.Replace(listOfOthers, otherMember, "rsqld://a:1/?cred=other.pem", 1),
	} {
		writeFile(t, defaultData, memberListFile, list)
		w, tried := withLocalFailure("nodes", driver.ErrUnreachable)
		mustContain(t, w.output(t, exitUsage), "cannot reach", "use --addr HOST:PORT")
		if len(*tried) != 1 {
			t.Errorf("with %s, it tries %q", list, *tried)
		}
	}
}

func FuzzMemberList(f *testing.F) {
	f.Add(listOfOthers)
	f.Fuzz(func(t *testing.T, list string) {
		data := t.TempDir()
		writeFile(t, data, "node.json", localNode)
		writeFile(t, data, memberListFile, list)
		addresses := otherMembers(data)
		if len(addresses) == 0 {
			return
		}
		config, err := driver.ParseDSN(strings.Join(addresses, ","))
		if err != nil || config.Token != "" || config.Credential != "" || config.Database != "" {
			t.Errorf("%q are not only addresses: %v", addresses, err)
		}
	})
}

// changingNode is a node whose members change.
type changingNode struct {
	*fakeNode
	mu      sync.Mutex
	members []db.Member
}

func (n *changingNode) Members() []db.Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.members)
}

// The list follows the members, with learners last. A failure to write it causes one warning, and is repaired.
func TestKeepMemberList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := t.TempDir()
		writeFile(t, data, "node.json", localNode)
		n := &changingNode{fakeNode: newFakeNode()}
		var log syncBuffer
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go keepMemberList(ctx, n, data, slog.New(slog.NewTextHandler(&log, nil)))
		expect := func(want string, members ...db.Member) {
			t.Helper()
			n.mu.Lock()
			n.members = members
			n.mu.Unlock()
			time.Sleep(5 * time.Second)
			synctest.Wait()
			if got := fmt.Sprint(otherMembers(data)); got != want {
				t.Errorf("the list has %s, want %s", got, want)
			}
		}
		self, voter := db.Member{ID: 1, Address: "a:1"}, db.Member{ID: 3, Address: "c:1"}
		expect("[c:1 b:1]", self, db.Member{ID: 2, Address: "b:1", Learner: true}, voter)
		obstacle := filepath.Join(data, memberListFile+".new")
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}
		expect("[c:1 b:1]", self, voter)
		if strings.Count(log.String(), "WARN") != 1 {
			t.Errorf("the log is %q", log.String())
		}
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		expect("[c:1]", self, voter)
		expect("[]", self)
	})
}
