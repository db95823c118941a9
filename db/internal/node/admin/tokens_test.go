package admin

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
)

func TestTokenOptions(t *testing.T) {
	for line, want := range map[string]struct {
		minted   *commandpb.MintToken
		lifetime time.Duration
	}{
		"":                {&commandpb.MintToken{Uses: 1}, 0},
		"ttl=90m learner": {&commandpb.MintToken{Uses: 1, Learner: true}, 90 * time.Minute},
		"rotate":          {&commandpb.MintToken{Standing: true}, 0},
		"rotate ttl=2d":   {&commandpb.MintToken{Standing: true}, 48 * time.Hour},
	} {
		minted, lifetime, err := parseTokenOptions(strings.Fields(line))
		if err != nil || !proto.Equal(minted, want.minted) || lifetime != want.lifetime {
			t.Errorf("%q: got %v, %v, %v", line, minted, lifetime, err)
		}
	}
	const usage = "the arguments of token are list, revoke ID, or the options"
	for line, says := range map[string]string{
		"ttl=-1h": "not a duration above zero", "ttl=0s": "not a duration above zero", "ttl=x ttl=1h": "not a duration",
		"ttl=never": "must expire", "lerner": usage, "learner=false": usage, "revoke": usage, "list learner": usage,
	} {
		if _, _, err := parseTokenOptions(strings.Fields(line)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want %q", line, err, says)
		}
	}
}

// A user may give the whole token in place of its ID. The error must not repeat it, because it could reach a log.
func TestRevokeTokenNeedsID(t *testing.T) {
	for _, arg := range []string{"0a1", "rsqld-0a1b-secret"} {
		_, failed := new(caller).revokeToken(t.Context(), 0, arg)
		if failed == nil || !strings.Contains(failed.Message, "the first 4 digits") || strings.Contains(failed.Message, arg) {
			t.Errorf("%s: %v", arg, failed)
		}
	}
}
