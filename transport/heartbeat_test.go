package transport

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/raft"
)

// An entry that arrives for a minute repeats a heartbeat only for a second, and the repetitions confirm no read.
func TestHeartbeatRepetitionsEnd(t *testing.T) {
	var r heartbeatRepeater
	begun := time.Now()
	if m, due := r.repeat(begun); due {
		t.Fatalf("got %+v before the first heartbeat", m)
	}
	r.remember(raft.Heartbeat{Round: 7}, begun)
	count := 0
	for age := time.Duration(0); age < time.Minute; age += time.Millisecond {
		if m, due := r.repeat(begun.Add(age)); due {
			count++
			if age > time.Second || m != (raft.Heartbeat{Round: 7, Silent: true}) {
				t.Fatalf("got %+v after %v", m, age)
			}
		}
	}
	if count != 50 {
		t.Errorf("got %d repetitions, want 50", count)
	}
}
