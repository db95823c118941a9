package identity

import (
	"errors"
	"strings"
	"testing"
)

// TestUserToken proves that a user's token can be printed and parsed, that it contains the user, and that the error for
// any other text contains the reason.
func TestUserToken(t *testing.T) {
	w := newWorld(t)
	for _, user := range []string{"shop", "a_b_c", "ann@example.org"} {
		token := must(NewUserToken(user, w.authority.Certificate))(t)
		got := must(ParseUserToken(" " + token.String() + "\n"))(t)
		if got != token || got.User != user || !got.Matches(w.authority.Certificate.Raw) {
			t.Errorf("%s is read as %s", token, got)
		}
		server, _, serverErr, clientErr := handshake(t, w.one.ServerTLS(), got.Credential().ClientTLS())
		if serverErr != nil || clientErr != nil || len(server.PeerCertificates) != 0 {
			t.Errorf("connecting with a token: %v, %v", serverErr, clientErr)
		}
	}
	if _, err := NewUserToken("a b", w.authority.Certificate); err == nil {
		t.Error("a user is called a b")
	}
	text := must(NewUserToken("shop", w.authority.Certificate))(t).String()
	secret := strings.Split(text, "_")[3]
	for typed, want := range map[string]string{
		"": "does not begin", NewToken(w.authority.Certificate).String(): "it is a join token", text[:40]: "parts",
		strings.Replace(text, secret, secret[:25], 1): "its secret has 25 characters", "rsqld_!" + text[10:]: "name",
	} {
		if _, err := ParseUserToken(typed); !errors.Is(err, errUserToken) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[:20]) {
			t.Errorf("%q: %v, want %q", typed, err, want)
		}
	}
}

// FuzzUserToken proves that parsing a token never panics, and that an accepted token is printed as it was read.
func FuzzUserToken(f *testing.F) {
	token, err := NewUserToken("shop", newWorld(f).authority.Certificate)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(token.String())
	f.Add("rsqld_____")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ParseUserToken(text)
		if err != nil {
			if !errors.Is(err, errUserToken) {
				t.Errorf("the error does not wrap its cause: %v", err)
			}
			return
		}
		if got := token.String(); got != strings.TrimSpace(text) {
			t.Errorf("read %q and printed %q", text, got)
		}
	})
}

// FuzzRequest proves that processing a joiner's certificate request never panics, and that an accepted request can be
// signed. The fuzzer chooses the changes of a valid one.
func FuzzRequest(f *testing.F) {
	w := newWorld(f)
	good := must(NewRequest())(f).CSR()
	f.Add(uint16(0), uint8(0), uint64(0))
	f.Add(uint16(9), uint8(3), uint64(0x820182))
	f.Fuzz(func(t *testing.T, place uint16, count uint8, with uint64) {
		csr := edited(good, 0, int(place), int(count)%9, with)
		if _, err := CSRKey(csr); err != nil {
			if !errors.Is(err, errRequest) {
				t.Errorf("the error does not wrap its cause: %v", err)
			}
			return
		}
		if _, err := w.authority.SignNode(csr, 7); err != nil {
			t.Errorf("an accepted request is not signed: %v", err)
		}
	})
}
