package db_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/driver"
)

// Concurrent and repeated calls of Close wait for the first one and return its result. The directory is then unlocked,
// and Err returns nil.
func TestCloseTwice(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	var closing sync.WaitGroup
	for range 3 {
		closing.Go(func() {
			closeNode(t, n)
			again, err := db.Open(t.Context(), db.Config{Data: dir, Listen: "127.0.0.1:0"})
			if errors.Is(err, db.ErrInUse) && strings.Contains(err.Error(), "--data") {
				return // another goroutine has opened it
			}
			if err != nil {
				t.Errorf("opening after Close returned: %v", err)
				return
			}
			closeNode(t, again)
		})
	}
	closing.Wait()
	select {
	case <-n.Done():
	default:
		t.Error("the channel Done is not closed after Close")
	}
	if err := n.Err(); err != nil {
		t.Errorf("after Close Err is %v", err)
	}
}

// Requests of a session fail with ErrUnreachable after its node was closed.
func TestSessionOfAClosedNode(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, dir)
	conn := open(t, n, dir)
	closeNode(t, n)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := conn.Execute(ctx, driver.Request{SQL: "create table t(x)"}); !errors.Is(err, driver.ErrUnreachable) {
		t.Errorf("a write on a closed node returns %v", err)
	}
}
