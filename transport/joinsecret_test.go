package transport

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/identity"
	"github.com/rsqld/rsqld/transport/wire/joinpb"
)

func joinSecret(t testing.TB, text string) identity.Secret {
	t.Helper()
	secret, err := identity.ParseSecret(text + " 0f3a9c1be4772d580f3a9c1be4772d58")
	if err != nil {
		t.Fatal(err)
	}
	return secret
}

func knows(secret identity.Secret) func(*Config) {
	return func(c *Config) { c.JoinSecret = secret }
}

// A node answers a request with the join secret only if it knows the same one, and proves that. Also above the limit of failed
// logins, a wrong secret is named as the cause and the right one is accepted.
func TestJoinSecret(t *testing.T) {
	r := newRealm(t)
	right, wrong := joinSecret(t, "right"), joinSecret(t, "wrong")
	var requests atomic.Int32
	answering := joining(func(context.Context, *joinpb.JoinRequest, []byte) *joinpb.JoinAnswer {
		requests.Add(1)
		return &joinpb.JoinAnswer{Node: 2}
	})
	n := r.start(1, answering, knows(right), func(c *Config) { c.Limits.FailedLogins = 2 })
	for _, test := range []struct {
		secret identity.Secret
		says   string
	}{
		{right, ""}, {wrong, "different join secrets"}, {wrong, "different join secrets"}, {wrong, "different join secrets"}, {right, ""},
	} {
		answer, err := Ask(timeout(t), n.address(), test.secret, newJoin(), DialOptions{})
		if test.says == "" && (err != nil || answer.Node != 2) || test.says != "" && (!errors.Is(err, errSecret) || !strings.Contains(err.Error(), test.says)) {
			t.Errorf("got %v, %v, want %q", answer, err, test.says)
		}
	}
	if requests.Load() != 2 {
		t.Errorf("%d requests were answered instead of 2", requests.Load())
	}
	without := r.start(2, answering)
	if _, err := Ask(timeout(t), without.address(), right, newJoin(), DialOptions{}); !errors.Is(err, errSecret) || !strings.Contains(err.Error(), "without --join-secret") {
		t.Errorf("a node without a secret: %v", err)
	}
}

// Without a proof of the secret, no request is answered that needs one, whatever it contains.
func FuzzJoinSecret(f *testing.F) {
	r := newRealm(f)
	n := r.start(1, knows(joinSecret(f, "right")), joining(func(_ context.Context, request *joinpb.JoinRequest, _ []byte) *joinpb.JoinAnswer {
		if len(request.SecretProof) > 0 || request.Purpose != joinpb.JoinRequest_PURPOSE_JOIN {
			f.Errorf("%v was accepted", request)
		}
		return new(joinpb.JoinAnswer)
	}))
	exporter := []byte(strings.Repeat("e", 32))
	request := newJoin()
	joinSecret(f, "wrong").Prove(request, exporter)
	for _, purpose := range []joinpb.JoinRequest_Purpose{0, 1, 2, 3} {
		request.Purpose = purpose
		encoded, err := proto.Marshal(request)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(encoded)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		var request joinpb.JoinRequest
		if proto.Unmarshal(encoded, &request) != nil {
			return
		}
		if answer := n.join(t.Context(), &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}, &request, exporter); len(answer.SecretProof) > 0 {
			t.Errorf("%v was answered with a proof", &request)
		}
	})
}
