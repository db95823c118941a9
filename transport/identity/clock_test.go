package identity

import (
	"testing"
	"testing/synctest"
	"time"
)

// The authority and the credentials of users remain usable after clocks that were ahead have been corrected.
func TestFoundedWithClockAhead(t *testing.T) {
	for _, ahead := range []time.Duration{8 * time.Hour, 400 * 24 * time.Hour} {
		var authority *Authority
		var admin *Credential
		founded := time.Now().Add(ahead)
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(founded))
			authority = must(NewAuthority(Cluster{1}))(t)
			admin = must(authority.NewUserCredential("admin", 1))(t)
		})
		node := must(authority.NewIdentity(1))(t)
		for _, c := range []*Credential{admin, must(authority.NewCredential("key-holder", RoleAdmin))(t)} {
			_, _, serverErr, clientErr := handshake(t, node.ServerTLS(ProtocolSQL), c.ClientTLS())
			if serverErr != nil || clientErr != nil {
				t.Errorf("%s, %v ahead: %v, %v", c.Name, ahead, serverErr, clientErr)
			}
		}
	}
}
