package nodes_test

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/whole"
	"github.com/rsqld/rsqld/transport/identity"
)

// boundRoles contains for each verb the role with which a bound user may use it, or 0 for none. Before a new verb gets a role
// here, check that its answers and errors do not depend on other databases.
var boundRoles = map[string]identity.Role{
	"changes": identity.RoleRead, "databases": identity.RoleRead, "dump": identity.RoleRead, "health": identity.RoleRead,
	"leader": identity.RoleRead, "nodes": identity.RoleRead, "prepare": identity.RoleRead, "self": identity.RoleRead,
	"status": identity.RoleRead, "time": identity.RoleRead, "whoami": identity.RoleRead, "contact": identity.RoleRead,

	"backup": identity.RoleAdmin, "restore": identity.RoleAdmin, "statements": identity.RoleAdmin, "upload": identity.RoleAdmin,
	"plans": identity.RoleAdmin,

	"address-hints": 0, "admit": 0, "announce": 0, "authority": 0, "authority_key": 0, "cancel": 0, "cancel_here": 0, "chain": 0, "doubt": 0,
	"copy": 0, "database": 0, "demote": 0, "extent": 0, "http": 0, "promote": 0, "reads": 0, "release": 0,
	"remove": 0, "replace": 0, "rotate": 0,
	"costs_here": 0, "waits_here": 0, "rehearse": 0, "rehearsal": 0, "rehearsal_end": 0,
	"sessions": 0, "set": 0, "settime": 0, "snapshot": 0, "token": 0, "trace": 0,
	"transfer": 0, "upgrade": 0, "user": 0, "verified": 0, "disk": 0, "verify": 0, "watch": 0,
	"archive": 0, "archiver": 0, "healed": 0, "chains": 0, "compare": 0, "hashes": 0, "incidents": 0,
	"incident_list": 0, "incident_merge": 0, "acknowledge": 0, "retention": 0,
	"condition": 0, "load": 0, "may_stop": 0, "survey": 0, "inventory": 0, "predecessors": 0, "restore_user": 0,
}

// boundAnswer returns the answer to a verb as text, without the values that change with time or with an election. For the
// feed it is the first row.
func boundAnswer(t *testing.T, conn *driver.Conn, verb string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	results, err := conn.Control(ctx, verb, args...)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	for results.NextResult() {
		for results.Next() {
			row := results.Row()
			switch {
			case verb == "changes":
				text := fmt.Sprint(row)
				cancel()
				results.Close()
				return text, nil
			case verb == "nodes": // whether a member answers in time depends on the load of the machine
				row = []any{row[0], row[1], row[3], row[5], row[6], row[9], row[10]}
			case verb == "databases": // a checkpoint changes the size; a large one includes another database
				row[2] = row[2].(int64) > 2e6
			case verb == "status" && row[0] == "db_bytes":
				size, err := strconv.Atoi(row[1].(string))
				row[1] = err != nil || size > 2e6
			case verb == "self":
				row = row[2:]
			case verb == "leader":
				row = nil
			case verb == "status" && slices.Contains([]any{"role", "term", "leader", "data_age", "clock_ahead"}, row[0]), verb == "time" && row[0] != "cluster":
				continue
			}
			fmt.Fprintf(&text, "%s\n", row)
		}
	}
	if err := results.Err(); err != nil {
		return "", err
	}
	return text.String(), results.Close()
}

// A bound user of each role calls every verb at the leader and at a follower. No answer contains a word of another database, and
// none changes while other databases are created, written and read.
func TestBoundUserLearnsNothing(t *testing.T) {
	t.Parallel()
	withCluster(t, whole.Options{}, func(t *testing.T, c *cluster) {
		nodes := []int{c.leader(), (c.leader() + 1) % 3}
		root := c.open(nodes[0])
		mustControl(t, root, "set", "changes.keep=1h")
		mustControl(t, root, "database", "create", "shop")
		mustRun(t, root, "create table telltale_default(a)")
		type user struct {
			*driver.Conn
			role identity.Role
			node int
		}
		var users []user
		for _, role := range []identity.Role{identity.RoleRead, identity.RoleWrite, identity.RoleAdmin} {
			token := only(t, root, "user", "add", "shop-"+role.String(), "role="+role.String(), "database=shop")
			for _, node := range nodes {
				users = append(users, user{openAs(t, c.nodes[node], driver.Config{Token: token}), role, node})
			}
		}
		file := prepare(t, sqliteFile(t, "create table orders(a)"))
		arguments := map[string][]string{"prepare": {"select * from orders"}, "upload": file.args, "restore": file.args}
		arguments["contact"] = []string{"1"}
		owner := users[len(users)-1]
		file.upload(t, owner.Conn)
		mustControl(t, owner.Conn, "restore", file.args...)

		callAll := func(verbs ...string) map[string]string {
			answers := make(map[string]string)
			for _, u := range users {
				mustControl(t, u.Conn, "dump") // its node catches up
				for _, verb := range verbs {
					permitted := boundRoles[verb] != 0 && u.role >= boundRoles[verb]
					if permitted && verb == "restore" {
						file.upload(t, u.Conn)
					}
					text, err := boundAnswer(t, u.Conn, verb, arguments[verb]...)
					call := fmt.Sprintf("%s with role %s at node %d", verb, u.role, u.node+1)
					refused := isDenied(err) || err != nil && strings.Contains(err.Error(), "is not a command of this node")
					if permitted && err != nil || !permitted && !refused {
						t.Errorf("%s: %.200q, %v", call, text, err)
					}
					if answers[call] = fmt.Sprint(text, err); strings.Contains(answers[call], "telltale") {
						t.Errorf("%s reveals another database: %.500q", call, answers[call])
					}
				}
			}
			return answers
		}
		// A restore changes the own database, and the progress of a copy depends on time.
		steady := slices.DeleteFunc(slices.Sorted(maps.Keys(boundRoles)), func(verb string) bool {
			return verb == "restore" || verb == "backup" || verb == "dump" || verb == "statements" || verb == "plans"
		})
		before := callAll(steady...)

		mustControl(t, root, "database", "create", "telltale")
		token := only(t, root, "user", "add", "telltale-user", "database=telltale")
		for _, node := range nodes {
			other := openAs(t, c.nodes[node], driver.Config{Token: token})
			mustRun(t, other, "create table if not exists telltale_table(a); insert into telltale_table values('telltale' || zeroblob(1000000))")
			mustRun(t, other, "select count(*) from telltale_table")
		}
		busy := openAs(t, c.nodes[nodes[1]], driver.Config{Credential: filepath.Join(c.dir(0), "admin.pem"), Database: "telltale"})
		mustRun(t, busy, "begin immediate")
		mustRun(t, busy, "delete from telltale_table")
		for _, verb := range []string{"databases", "sessions", "statements"} {
			c.Until(verb+" of an unbound administrator", func() error {
				if text, err := boundAnswer(t, root, verb); err != nil || !strings.Contains(text, " telltale ") && !strings.Contains(text, "[telltale ") {
					return fmt.Errorf("%s, %v", text, err)
				}
				return nil
			})
		}
		for call, after := range callAll(steady...) {
			if after != before[call] {
				t.Errorf("%s depends on another database:\n%s\n%s", call, before[call], after)
			}
		}
		callAll("backup", "dump", "statements", "restore")
	})
}

// The default database can have bound users too, and a certificate has the binding of its user.
func TestBoundToDefault(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openNode(t, dir)
	root := open(t, n, dir)
	pem := only(t, root, "user", "add", "ann", "role=admin", "database=default", "credential=certificate")
	cred, err := identity.ParseCredential([]byte(pem))
	if err != nil {
		t.Fatal(err)
	}
	ann := openAs(t, n, driver.Config{Cred: cred})
	mustControl(t, root, "database", "create", "telltale")
	mustRun(t, openIn(t, n, dir, "telltale"), "create table telltale_table(a)")
	mustRun(t, ann, "create table own(a)")
	if got := only(t, ann, "whoami"); got != "ann admin default" {
		t.Errorf("whoami: %s", got)
	}
	for verb, want := range map[string]string{"statements": "own", "databases": "default"} {
		if got := fmt.Sprint(mustControl(t, ann, verb)); strings.Contains(got, "telltale") || !strings.Contains(got, want) {
			t.Errorf("%s: %s", verb, got)
		}
	}
	refuses(t, ann, `ann is bound to the database "default"`, "user", "add", "bob", "role=admin")
}
