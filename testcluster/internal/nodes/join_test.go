package nodes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// A join with an unknown token fails with a clear error and one log line on the member, and the directory can then join
// with the right token. A node that is already a member needs no token.
func TestJoin(t *testing.T) {
	t.Parallel()
	log := new(lines)
	first := t.TempDir()
	n1 := openWith(t, db.Config{Data: first, ElectionTimeout: steadyElections, Logger: log.logger()})
	id, err := identity.Load(filepath.Join(first, "tls"))
	if err != nil {
		t.Fatal(err)
	}
	config := db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Name: "second", Join: []string{"127.0.0.1:1", n1.Address()}}
	config.ElectionTimeout = steadyElections
	for _, test := range []struct{ token, says string }{
		{identity.NewToken(id.CA).String(), "the join token is not one of this cluster's, or was revoked or replaced"},
		{"", "joining needs a token"},
		{"rsqld1-x", "token"},
		{"@" + filepath.Join(first, "absent"), "reading the join token"},
	} {
		config.Token = test.token
		_, err := tryOpen(t, config)
		if err == nil || !strings.Contains(err.Error(), test.says) {
			t.Errorf("token %q: Open fails with %v, want %q", test.token, err, test.says)
		}
		if _, err := os.Stat(filepath.Join(config.Data, "node.json")); err == nil {
			t.Fatal("a node that was refused has a node.json")
		}
	}
	if lines := log.count("refused a join"); lines != 1 {
		t.Errorf("one refused join has %d lines in the log", lines)
	}
	config.Token = "@" + filepath.Join(first, "join-token")
	n2 := openWith(t, config)
	mustRun(t, open(t, n2, first), "create table t(x)")
	closeNode(t, n2)
	config.Token, config.Join = "rsqld1-nonsense", []string{"127.0.0.1:1"}
	again := openWith(t, config)
	if again.ID() != n2.ID() || again.Name() != "second" || again.Cluster() != n1.Cluster() {
		t.Errorf("the restarted node is %d %q", again.ID(), again.Name())
	}
	expect(t, open(t, again, first), driver.Request{SQL: "select count(*) from t", Level: driver.LevelStrong}, "[[0]]")
}

// A learner joins through a follower with a token that admits one node, and remains a learner. It supports reads at
// every level and relays writes. Commands accept the ID or the name of a member. A removed node disappears from all lists.
func TestLearner(t *testing.T) {
	first := t.TempDir()
	n1 := openNode(t, first)
	admin := open(t, n1, first)
	token := only(t, admin, "token", "learner")
	join := func(config db.Config) (*db.Node, error) {
		config.Data = t.TempDir()
		return tryOpen(t, config)
	}
	learner, err := join(db.Config{Join: []string{n1.Address()}, Token: token, Name: "reader"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := join(db.Config{Join: []string{learner.Address()}, Token: token, Learner: true}); err == nil || !strings.Contains(err.Error(), "used up") {
		t.Errorf("a second use of a token, through a learner: %v", err)
	}
	conn := open(t, learner, first)
	mustRun(t, conn, "create table t(x)")
	for _, level := range []driver.Level{driver.LevelSession, driver.LevelLinearizable, driver.LevelStrong} {
		expect(t, conn, driver.Request{SQL: "insert into t values(1) returning x", Level: level}, "[[1]]")
		if _, err := run(t, conn, driver.Request{SQL: "select * from t", Level: level}); err != nil {
			t.Errorf("a read at level %s on a learner: %v", level, err)
		}
	}
	rows, err := control(t, conn, "nodes")
	if err != nil || len(rows) != 2 || !strings.Contains(rows[1], "learner") || learner.Status().Role() != "learner" {
		t.Errorf("nodes answers %v, %v", rows, err)
	}
	refuses(t, admin, "only voter", "remove", "1")
	mustControl(t, admin, "remove", "reader")
	if rows, err := control(t, admin, "nodes"); err != nil || len(rows) != 1 {
		t.Errorf("after the removal nodes answers %v, %v", rows, err)
	}
}

// A join ends with its context and returns the reason for its failure.
func TestJoinNobody(t *testing.T) {
	first := t.TempDir()
	n1 := openNode(t, first)
	address := n1.Address()
	closeNode(t, n1)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := db.Open(ctx, db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Join: []string{address}, Token: "@" + filepath.Join(first, "join-token")})
	if err == nil || !strings.Contains(err.Error(), "joining through "+address) {
		t.Errorf("joining without a reachable member returns %v", err)
	}
}

// A node that was admitted but stopped before it received the answer joins with the same key after a restart. It is the
// same member, and a token for one node is not used twice. After that member is removed, the next attempt creates
// another node.
func TestJoinInterrupted(t *testing.T) {
	first := t.TempDir()
	n1 := openNode(t, first)
	admin := open(t, n1, first)
	token := func() string { return only(t, admin, "token", "learner") }
	config := db.Config{Listen: "127.0.0.1:0", Join: []string{n1.Address()}, Learner: true}
	config.Data, config.Token = t.TempDir(), token()
	admitted := openWith(t, config)
	closeNode(t, admitted)
	key, err := os.ReadFile(filepath.Join(config.Data, "tls", "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	// interrupted returns a directory in the state in which a killed joining node leaves it.
	interrupted := func() string {
		t.Helper()
		dir := t.TempDir()
		noError(t, os.WriteFile(filepath.Join(dir, "joining.key"), key, 0o600))
		noError(t, os.WriteFile(filepath.Join(dir, "node.json.new"), nil, 0o600))
		return dir
	}
	hasKey := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, "joining.key"))
		return err == nil
	}

	config.Data = interrupted()
	again := openWith(t, config)
	if again.ID() != admitted.ID() || hasKey(config.Data) {
		t.Errorf("the node is %d, but was admitted as %d; its joining key still exists: %v", again.ID(), admitted.ID(), hasKey(config.Data))
	}
	closeNode(t, again)
	mustControl(t, admin, "remove", fmt.Sprint(admitted.ID()))

	config.Data, config.Token = interrupted(), token()
	if _, err := tryOpen(t, config); err == nil || !strings.Contains(err.Error(), "removed") || hasKey(config.Data) {
		t.Errorf("joining with the key of a removed node: %v; its joining key still exists: %v", err, hasKey(config.Data))
	}
	if other := openWith(t, config); other.ID() == admitted.ID() {
		t.Errorf("a removed node has joined again as %d", other.ID())
	}
}

// A node that has founded its own cluster refuses the token of another one. Its own token, or a missing file, is
// harmless.
func TestTokenOfAnotherCluster(t *testing.T) {
	t.Parallel()
	other, dir := openNode(t, t.TempDir()), t.TempDir()
	alone := openNode(t, dir)
	mustRun(t, open(t, alone, dir), "create table t(a)")
	own := "@" + alone.JoinToken()
	closeNode(t, alone)
	start := func(token string) error {
		n, err := tryOpen(t, db.Config{Data: dir, Join: []string{other.Address()}, Token: token})
		if err == nil {
			closeNode(t, n)
		}
		return err
	}
	if err := start("@" + other.JoinToken()); !errors.Is(err, db.ErrUsage) || !strings.Contains(err.Error(), dir) {
		t.Errorf("with the other token: %v", err)
	}
	if err := errors.Join(start(own), start("@missing")); err != nil {
		t.Error(err)
	}
}
