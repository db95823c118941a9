package access

import (
	"testing"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// The leader gets the user and the credential of a relayed session. It determines the member and the binding itself.
func TestAccountIsRelayed(t *testing.T) {
	for _, want := range []Account{
		{Name: "ann", Issued: 7}, {Name: "ann", Token: [32]byte{31: 1}}, {Name: "embedded", Fixed: read},
	} {
		sent := want
		sent.Member, sent.Own, sent.database = learner, true, "shop"
		if got := AccountOf(sent.Wire()); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// An unknown role must not count as one above admin.
func TestAccountOfMalformedPrincipal(t *testing.T) {
	got := AccountOf(&sqlpb.Principal{Name: "ann", Role: sqlpb.Role_ROLE_ADMIN + 1, Token: []byte("short")})
	if got != (Account{Name: "ann"}) {
		t.Errorf("got %+v", got)
	}
}
