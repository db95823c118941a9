package hrana

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// TestStateTokens proves that a token keeps each state, in a form that 0.7.0 reads: one of its prefixes, and a state of
// the driver.
func TestStateTokens(t *testing.T) {
	connector, err := driver.NewLocalConnector("node", driver.Config{}, func() (driver.Stream, error) {
		return nil, errors.New("a token needs no node")
	})
	if err != nil {
		t.Fatal(err)
	}
	defer connector.Close()
	conn, _ := connector.TryWaiting(t.Context(), 0)
	for tx, prefix := range map[txState]string{
		{phase: agreed}: "state.", {phase: lost}: "lost.", {phase: reported}: "failed.", {phase: ended}: "ended.",
		{phase: aborted}: "failed.", {phase: aborted, isToldOpen: true}: "failed.",
	} {
		for _, index := range []uint64{0, 127, 128, 1 << 50} {
			conn.SetMinIndex(index)
			token, next := (&stream{conn: conn, tx: tx}).stateToken(), &stream{conn: conn}
			state, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, prefix))
			if err := errors.Join(err, conn.SetState(state)); err != nil || conn.Index() != index {
				t.Errorf("%+v has the token %s, with the index %d, want %d: %v", tx, token, conn.Index(), index, err)
			}
			if phase, rest, _ := cutState(token); next.restore(phase, rest) != nil || next.tx != tx {
				t.Errorf("%+v becomes %+v", tx, next.tx)
			}
		}
	}
}

func TestIsLoss(t *testing.T) {
	const undone = "database is locked: the transaction was undone: "
	for _, test := range []struct {
		reason  driver.Rollback
		message string
		want    bool
	}{
		{driver.RollbackPreempted, "", true},
		{driver.RollbackConflict, undone + "in other words", false},
		{"", undone + "it was idle", false},
	} {
		err := &driver.Error{Class: driver.ClassBusy, Code: 5, ExtendedCode: 517, Rollback: test.reason, Message: test.message}
		if isLoss(err) != test.want {
			t.Errorf("%+v", test)
		}
	}
}
