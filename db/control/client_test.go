package control

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

func TestOptionAtEarlierLeader(t *testing.T) {
	for _, refusal := range []string{ // those of 0.3.0
		"the database of a user cannot be changed: remove boss, and add the user again",
		`there is no option "id" of a user`,
	} {
		c := New(func(context.Context, string, ...string) (Results, error) {
			return nil, &driver.Error{Class: driver.ClassProtocol, Message: refusal, Offset: -1}
		})
		err := c.RevokeToken(t.Context(), "boss", UserOptions{Database: "shop", Label: "old"})
		if !errors.Is(err, ErrUnknownVerb) || strings.Contains(err.Error(), "remove") {
			t.Errorf("%q becomes %v", refusal, err)
		}
	}
}
