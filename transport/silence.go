package transport

import (
	"math"
	"sync"
	"time"

	"github.com/rsqld/rsqld/raft"
)

const (
	// silenceStep is the minimum time between two packets that test whether a peer answers.
	silenceStep = 10 * time.Millisecond
	// silenceGap is the most that the time between two tests adds to a silence. A longer time means that no caller has
	// asked, or that this process was paused itself and has not read the answers yet.
	silenceGap = 125 * time.Millisecond
)

// Silence makes a peer owe an acknowledgement, and returns for how long no packet has arrived in spite of earlier
// calls. The caller repeats it at least ten times a second. Without a connection, the silence is endless.
//
// Any packet ends the silence, so a peer whose disk or link is saturated is not silent.
func (e *Endpoint) Silence(peer raft.ID) time.Duration {
	l := e.linkTo(peer)
	if l == nil {
		return math.MaxInt64
	}
	silence, isDue := l.silence.measure(time.Now(), l.conn.ConnectionStats().PacketsReceived)
	if isDue {
		l.sendClock()
	}
	return silence
}

// silenceMeter measures the time in which the number of received packets has not changed. All callers share it.
type silenceMeter struct {
	mu      sync.Mutex // guards the fields below, which are those of the last test
	at      time.Time
	packets uint64
	silence time.Duration
}

// measure returns the silence, and whether the next packet is due. None is while the last one is unanswered: QUIC asks
// for the acknowledgement itself, and more packets would fill the congestion window and delay the peer's return.
func (m *silenceMeter) measure(now time.Time, packets uint64) (silence time.Duration, isDue bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch passed := now.Sub(m.at); {
	case passed < silenceStep:
		return m.silence, false
	case packets == m.packets:
		m.silence += min(passed, silenceGap)
	default:
		m.silence = 0
	}
	m.at, m.packets = now, packets
	return m.silence, m.silence == 0
}
