package nodes_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	typed "github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/testcluster/whole"
)

// The tests of package control that need a node are here, because its own must not import SQLite.

func TestTypedClient(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		ctx, follower := t.Context(), (c.leader()+1)%3
		admin := typed.New(c.open(follower).Control)
		id, err := admin.CreateDatabase(ctx, "shop", typed.DatabaseOptions{MaxBytes: 1 << 30})
		noError(t, err)
		noError(t, admin.LimitDatabase(ctx, "shop", 2<<30))
		options := typed.UserOptions{Database: "shop", Role: "admin"}
		token, err := admin.AddUser(ctx, "ann", options)
		noError(t, err)
		if _, err := admin.AddUser(ctx, "ann", options); !errors.Is(err, driver.ErrUnique) {
			t.Errorf("a second sign-up: %v", err)
		}
		if _, err := admin.NewCredential(ctx, "admin", options); !errors.Is(err, driver.ErrUnique) {
			t.Errorf("a token of somebody else: %v", err)
		}

		conn := openAs(t, c.nodes[follower], driver.Config{Token: token})
		mustRun(t, conn, "create table t as select 'of ann' a")
		ann := typed.New(conn.Control)
		if me, err := ann.WhoAmI(ctx); err != nil || me != (typed.Account{User: "ann", Role: "admin", Database: "shop"}) {
			t.Errorf("the tenant is %+v, %v", me, err)
		}
		list, err := ann.Databases(ctx)
		if err != nil || len(list) != 1 || list[0].ID != id || list[0].MaxBytes != 2<<30 || list[0].Reads != nil {
			t.Errorf("the tenant sees %+v, %v", list, err)
		}
		var file, text bytes.Buffer
		_, err = ann.Backup(ctx, &file, typed.BackupOptions{})
		noError(t, err)
		_, err = ann.Dump(ctx, &text, typed.DumpOptions{})
		noError(t, err)
		if !strings.HasPrefix(file.String(), "SQLite format 3") || !strings.Contains(text.String(), "'of ann'") {
			t.Errorf("the backup begins with %.16q, and the dump is %q", &file, &text)
		}

		if err := admin.DropDatabase(ctx, "shop", typed.DatabaseOptions{ID: id + 1}); !errors.Is(err, driver.ErrNoDatabase) {
			t.Errorf("a drop with another id: %v", err)
		}
		if _, err := admin.Visit(ctx, "later", nil, nil); !errors.Is(err, typed.ErrUnknownVerb) {
			t.Errorf("an unknown verb: %v", err)
		}
		c.add(true).stop()
		time.Sleep(time.Second)
		nodes, err := admin.Nodes(ctx)
		if err != nil || len(nodes) != 4 || !*nodes[0].Voter || *nodes[3].Voter || nodes[3].Role != typed.Unreachable {
			t.Errorf("with a stopped learner, the nodes are %+v, %v", nodes, err)
		}
	})
}

// One token ends with its sessions, the others remain, and a restore of the user does not bring it back.
func TestRevokeOneToken(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		ctx, node, root := t.Context(), c.nodes[(c.leader()+1)%3], c.open(c.leader())
		admin := typed.New(root.Control)
		old := only(t, root, "user", "add", "shop", "label=old")
		second, third := only(t, root, "user", "token", "shop", "label=new"), only(t, root, "user", "token", "shop", "label=new")
		type inventory struct {
			Saved restore.Inventory `column:"inventory,json"`
		}
		before, err := typed.Query[inventory](ctx, admin, "inventory")
		noError(t, err)
		session := openAs(t, node, driver.Config{Token: old})
		mustRun(t, session, "begin immediate")
		mustRun(t, session, "create table t(a)")

		for _, o := range []typed.UserOptions{{}, {Label: "new"}, {Label: "other"}, {ID: "0000"}} {
			if admin.RevokeToken(ctx, "shop", o) == nil {
				t.Errorf("%+v has selected a token", o)
			}
		}
		noError(t, admin.RevokeToken(ctx, "shop", typed.UserOptions{Label: "old"}))
		if _, err := run(t, session, driver.Request{SQL: "commit"}); err == nil {
			t.Error("a revoked token has committed")
		}
		tokens, err := admin.Tokens(ctx, "shop")
		if err != nil || len(tokens) != 2 {
			t.Fatalf("the tokens are %+v, %v", tokens, err)
		}
		noError(t, admin.RevokeToken(ctx, "shop", typed.UserOptions{ID: tokens[0].ID}))

		saved, err := json.Marshal(before[0].Saved.Users[1])
		noError(t, err)
		mustControl(t, root, "restore_user", "shop", string(saved))
		time.Sleep(time.Second)
		for i, token := range []string{old, second, third} {
			if _, err := connect(t, node, driver.Config{Token: token}); (err == nil) != (token == third) {
				t.Errorf("token %d: %v", i+1, err)
			}
		}
	})
}
