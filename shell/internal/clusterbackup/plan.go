package clusterbackup

import (
	"bytes"
	"crypto/x509"
	"slices"

	"github.com/rsqld/rsqld/db/restore"
	"github.com/rsqld/rsqld/transport/identity"
)

// Action is what a restore does with a saved user. It never changes the rights of one that exists.
type Action string

const (
	RestoreUser Action = "restore" // create it, or add its tokens
	KeepUser    Action = "keep"    // leave the present one as it is
	RefuseUser  Action = "refuse"  // the same, but tokens that its clients need stay invalid
)

// Reason says how the present user differs from the saved one.
type Reason string

const (
	Missing     Reason = "missing"
	Compatible  Reason = "compatible"   // it has the same rights, and no token that was not saved
	OtherTokens Reason = "other tokens" // it has the same rights, and keeps these tokens
	OtherRights Reason = "other rights"
	Revoked     Reason = "revoked" // this cluster may have ended its saved tokens
)

// UserPlan is the decision about a saved user, whose Tokens are those that the restore wants to keep.
type UserPlan struct {
	restore.User
	Action Action
	Reason Reason
}

// PlanUsers decides about each saved user.
func PlanUsers(saved, present restore.Inventory, keepTokens bool) (plans []UserPlan) {
	past := pastOf(saved, present)
	users := make(map[string]restore.User)
	for _, u := range present.Users {
		users[u.Name] = u
	}
	for _, then := range saved.Users {
		now, exists := users[then.Name]
		p := UserPlan{then, KeepUser, Compatible}
		if !keepTokens {
			p.Tokens = nil
		}
		switch {
		case !exists:
			p.Action, p.Reason = RestoreUser, Missing
		case past.mayHaveRevoked(then, now):
			p.Reason = Revoked
		case !then.SameRights(now):
			p.Reason = OtherRights
			if !past.hadTokens && len(p.Tokens) > 0 && !then.Disabled {
				p.Action = RefuseUser
			}
		default:
			if commonTokens(then, now) < len(now.Tokens) {
				p.Reason = OtherTokens
			}
			if len(p.Tokens) > 0 {
				p.Action = RestoreUser
			}
		}
		plans = append(plans, p)
	}
	return plans
}

// past is what a cluster may have done with the tokens of a backup.
type past struct {
	// hadTokens reports that it may have had them. One that an existing user lacks may then have been revoked.
	hadTokens bool
	// isRotated reports that the backup is of another cluster, and that this one has retired an authority. That has
	// ended single tokens, and deleted the predecessors.
	isRotated bool
}

func pastOf(saved, present restore.Inventory) (p past) {
	isSame := saved.Cluster == present.Cluster
	p.isRotated = !isSame && !slices.ContainsFunc(present.Authorities, isFirstAuthority)
	p.hadTokens = isSame || p.isRotated || slices.ContainsFunc(lineage(saved), func(der []byte) bool {
		return hasCertificate(lineage(present), der)
	})
	return p
}

// mayHaveRevoked reports whether the cluster may have ended saved tokens of a user. It keeps no record when it revokes
// all of them.
func (p past) mayHaveRevoked(then, now restore.User) bool {
	common := commonTokens(then, now)
	return p.hadTokens && common < len(then.Tokens) && (common == 0 || p.isRotated)
}

// commonTokens returns the number of tokens that both users have.
func commonTokens(a, b restore.User) (n int) {
	for _, t := range a.Tokens {
		if slices.ContainsFunc(b.Tokens, func(other restore.Token) bool { return other.SHA256 == t.SHA256 }) {
			n++
		}
	}
	return n
}

// hasCertificate reports whether a list contains a certificate.
func hasCertificate(list [][]byte, der []byte) bool {
	return slices.ContainsFunc(list, func(other []byte) bool { return bytes.Equal(other, der) })
}

// lineage returns the certificates of a cluster's authorities, and of those whose tokens it has kept.
func lineage(in restore.Inventory) [][]byte { return slices.Concat(in.Authorities, in.Predecessors) }

// isFirstAuthority reports whether a cluster was founded with a certificate.
func isFirstAuthority(der []byte) bool {
	ca, err := x509.ParseCertificate(der)
	return err == nil && identity.Number(ca) == 1
}
