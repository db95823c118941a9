package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
)

// The session of a client that does not read a backup or the change feed ends.
func TestReceiveTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, end := newPipe(nil, nil)
		o, began := Output{session: &Session{stream: end}, bounded: true}, time.Now()
		var err error
		for err == nil {
			if err = o.Row(wire.AppendInteger(nil, 1)); err == nil {
				err = o.Flush(true)
			}
		}
		if waited := time.Since(began); waited != receiveTimeout || end.Context().Err() == nil {
			t.Errorf("after %v: %v, and the session has the error %v", waited, err, end.Context().Err())
		}
	})
}
