package admin

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	read, write, admin = identity.RoleRead, identity.RoleWrite, identity.RoleAdmin

	denied, protocol = sqlpb.Class_CLASS_DENIED, sqlpb.Class_CLASS_PROTOCOL
)

// documentedRoles returns the role of each verb in the table of docs/contributing/protocol.md.
func documentedRoles(t *testing.T) map[string]identity.Role {
	manual, err := os.ReadFile("../../../../docs/contributing/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	remark, call := regexp.MustCompile(`\(.*?\)`), regexp.MustCompile("`([a-z_]+)[^`]*`")
	roles := make(map[string]identity.Role)
	table := regexp.MustCompile(`(?m)^\| (monitor|read|admin)\b[^|]*\| (.*)`)
	for _, row := range table.FindAllStringSubmatch(string(manual), -1) {
		for _, found := range call.FindAllStringSubmatch(remark.ReplaceAllString(row[2], ""), -1) {
			if roles[found[1]], err = identity.ParseRole(row[1]); err != nil {
				t.Fatal(err)
			}
			if _, known := Verbs[found[1]]; !known {
				t.Errorf("the manual has the verb %s, which does not exist", found[1])
			}
		}
	}
	return roles
}

// classOf returns the class of the refusal of a verb with the fewest arguments, or 0.
func classOf(r rights, name string) sqlpb.Class {
	if _, failed := r.permit(name, make([]string, Verbs[name].Minimum)); failed != nil {
		return failed.Class
	}
	return 0
}

// A client may use exactly the verbs that the manual lists for its role. It cannot tell the others from unknown ones.
func TestVerbsOfClients(t *testing.T) {
	roles := documentedRoles(t)
	for name := range Verbs {
		for _, role := range []identity.Role{0, identity.RoleMonitor, read, write, admin} {
			var want sqlpb.Class
			if needed, listed := roles[name]; !listed {
				want = protocol
			} else if role < needed {
				want = denied
			}
			if got := classOf(rights{role: role, userRole: role}, name); got != want {
				t.Errorf("%s with role %d: got %v, want %v", name, role, got, want)
			}
		}
	}
}

// The verbs are those of "Database-scoped users" in docs/security.md. A relay gives a tenant no others. A new one also
// belongs in TestBoundUserLearnsNothing, which checks that its answers do not depend on other databases.
func TestVerbsOfTenants(t *testing.T) {
	ofReader := strings.Fields("prepare dump changes leader databases status self whoami time nodes health contact")
	ofAdmin := append(strings.Fields("backup upload restore statements plans"), ofReader...)
	for role, permitted := range map[identity.Role][]string{read: ofReader, write: ofReader, admin: ofAdmin} {
		for name := range Verbs {
			for _, relayed := range []bool{false, true} {
				got := classOf(rights{role: role, userRole: role, database: "shop", relayed: relayed}, name)
				if (got == 0) != slices.Contains(permitted, name) {
					t.Errorf("%s with role %s, relayed %t: got %v", name, role, relayed, got)
				}
			}
		}
	}
}

// Whatever its role, a learner can join, catch up and take part in long writes. It cannot administer the cluster or get
// the authority's key, and its clients cannot use what it may use itself.
func TestVerbsOfLearners(t *testing.T) {
	itself := rights{role: read, userRole: admin, relayed: true, own: true}
	client, removed := itself, itself
	client.own, removed.role = false, 0
	for name := range strings.FieldsSeq("admit announce snapshot copy extent rehearsal rehearsal_end") {
		if a, b := classOf(itself, name), classOf(client, name); a != 0 || b != denied {
			t.Errorf("%s: got %v for the learner and %v for its client", name, a, b)
		}
	}
	refused := strings.Fields("authority_key rehearse cancel_here waits_here costs_here")
	for name, role := range documentedRoles(t) {
		if role == admin {
			refused = append(refused, name)
		}
	}
	for name := range Verbs {
		if got := classOf(itself, name); slices.Contains(refused, name) && got != denied {
			t.Errorf("%s for the learner: got %v", name, got)
		}
		if got := classOf(removed, name); got != denied {
			t.Errorf("%s for a removed node: got %v", name, got)
		}
	}
}

func TestRefusalsOfVerbs(t *testing.T) {
	root, writer := rights{role: admin, userRole: admin}, rights{user: "ann", role: write, userRole: write}
	tenant := rights{user: "ann", role: admin, userRole: admin, database: "shop"}
	atLearner := rights{role: read, userRole: admin, node: 4}
	relayed := rights{role: read, userRole: admin, node: 4, relayed: true}
	for _, test := range []struct {
		rights  rights
		line    string
		says    string // empty if the verb is permitted
		retries bool
	}{
		{root, "nodse", `"nodse" is not a command`, false},
		{root, strings.Repeat("\x01", 1<<20), "is not a command", false},
		{root, "nodes 1", "nodes takes 0 to 0 arguments, not 1", false},
		{root, "replace 1", "replace takes 2 to 2 arguments, not 1", false},
		{root, "transfer", "", false},
		{root, "transfer n2", "", false},
		{root, "transfer n2 n3", "not 2", false},
		{root, "user add \xff", "must be valid UTF-8", false},
		{root, "upload sum 1 0 \xff", "", false},
		{writer, "remove", "remove needs role admin, but ann has role write", false},
		{rights{user: "ann"}, "remove", "the access of ann has ended", false},
		{tenant, "user", `ann is bound to the database "shop"`, false},
		{atLearner, "user list", "node 4 is a learner, through which clients have at most role read", true},
		{atLearner, "backup", "node 4 is a learner", false}, // a voter would copy other files
		{relayed, "backup", "node 4 is a learner", true},
	} {
		words := strings.Split(test.line, " ")
		_, failed := test.rights.permit(words[0], words[1:])
		if failed == nil && test.says == "" {
			continue
		}
		if failed == nil || test.says == "" || !strings.Contains(failed.Message, test.says) || len(failed.Message) > 1000 ||
			(failed.Retry == sqlpb.Retry_RETRY_SAME) != test.retries {
			t.Errorf("%.30q with %+v: got %.300v, want %q and retry %t", test.line, test.rights, failed, test.says, test.retries)
		}
	}
}
