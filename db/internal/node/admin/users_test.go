package admin

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// Wrong arguments are refused before anything is looked up or proposed, so the caller needs no node.
func TestUserArgumentsAreRefused(t *testing.T) {
	for line, says := range map[string]string{
		"add":                   "requires the name",
		"fire,ann":              `"fire"`,
		"add,a b":               `"a b"`,
		"add,ann,role=king":     `"king"`,
		"add,ann,ttl=-1s":       `"-1s"`,
		"add,ann,ttl=-1d":       `"-1d"`,
		"add,ann,ttl=40000d":    `"40000d"`,
		"add,ann,y=z":           `no option "y"`,
		"add,ann,database=":     "name",
		"add,ann,database=../a": `"../a"`,
	} {
		_, failed := new(caller).user(t.Context(), 0, strings.Split(line, ","))
		if failed == nil || failed.Class != protocol || !strings.Contains(failed.Message, says) {
			t.Errorf("%s: got %v, want %s", line, failed, says)
		}
	}
}

// These changes are refused for the last administrator.
func TestEndsAdministration(t *testing.T) {
	for _, test := range []struct {
		action commandpb.SetUser_Action
		user   *commandpb.User
		want   bool
	}{
		{commandpb.SetUser_ACTION_REMOVE, &commandpb.User{}, true},
		{commandpb.SetUser_ACTION_CHANGE, &commandpb.User{Role: model.RoleWrite}, true},
		{commandpb.SetUser_ACTION_CHANGE, &commandpb.User{Role: model.RoleAdmin, Disabled: true}, true},
		{commandpb.SetUser_ACTION_CHANGE, &commandpb.User{Role: model.RoleAdmin}, false},
		{commandpb.SetUser_ACTION_CREATE, &commandpb.User{Role: model.RoleRead}, false},
		{commandpb.SetUser_ACTION_TOKEN, &commandpb.User{}, false},
	} {
		if got := endsAdministration(&commandpb.SetUser{Action: test.action, User: test.user}); got != test.want {
			t.Errorf("%v of %v: got %t", test.action, test.user, got)
		}
	}
}
