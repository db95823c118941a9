package clusterbackup

import (
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/transport/identity"
)

// ann returns a list with one user. text has its role and its tokens, or is empty for no user.
func ann(text string) []restore.User {
	if text == "" {
		return nil
	}
	words := strings.Fields(text)
	u := restore.User{Name: "ann", Database: "shop", Role: words[0]}
	for _, token := range words[1:] {
		u.Tokens = append(u.Tokens, restore.Token{SHA256: token})
	}
	return []restore.User{u}
}

func TestPlanUsers(t *testing.T) {
	a, errA := identity.NewAuthority(identity.Cluster{1})
	b, errB := identity.NewAuthority(identity.Cluster{2})
	if err := errors.Join(errA, errB); err != nil {
		t.Fatal(err)
	}
	next, _, err := b.Successor()
	if err != nil {
		t.Fatal(err)
	}
	same := restore.Inventory{Cluster: "a", Authorities: [][]byte{a.Certificate.Raw}, Users: ann("write x y")}
	other := restore.Inventory{Cluster: "b", Authorities: [][]byte{b.Certificate.Raw}}
	restored := restore.Inventory{Cluster: "b", Authorities: other.Authorities, Predecessors: same.Authorities}
	rotated := restore.Inventory{Cluster: "b", Authorities: [][]byte{next.Certificate.Raw}}
	for name, c := range map[string]struct {
		present    restore.Inventory
		user       string
		keepTokens bool
		action     Action
		reason     Reason
	}{
		"a new cluster":                 {other, "", true, RestoreUser, Missing},
		"a new cluster without tokens":  {other, "", false, RestoreUser, Missing},
		"a removed user":                {same, "", true, RestoreUser, Missing},
		"an unchanged user":             {same, "write x y", false, KeepUser, Compatible},
		"revoked tokens":                {same, "write", true, KeepUser, Revoked},
		"replaced tokens":               {same, "write z", true, KeepUser, Revoked},
		"revoked after a restore":       {restored, "write", true, KeepUser, Revoked},
		"first restored without tokens": {other, "write", true, RestoreUser, Compatible},
		"a token of the new cluster":    {other, "write z", true, RestoreUser, OtherTokens},
		"an interrupted restore":        {restored, "write x", true, RestoreUser, Compatible},
		"a repeated restore":            {restored, "write x y", true, RestoreUser, Compatible},
		"a rotation has ended one":      {rotated, "write x", true, KeepUser, Revoked},
		"changed rights":                {same, "read x y", true, KeepUser, OtherRights},
		"other rights":                  {other, "read", true, RefuseUser, OtherRights},
		"other rights without tokens":   {other, "read", false, KeepUser, OtherRights},
	} {
		c.present.Users = ann(c.user)
		p := PlanUsers(same, c.present, c.keepTokens)
		if len(p) != 1 || p[0].Action != c.action || p[0].Reason != c.reason || (p[0].Tokens != nil) != c.keepTokens {
			t.Errorf("%s: %+v, want %s because of %q", name, p, c.action, c.reason)
		}
	}
}
