package hrana

import (
	"slices"
	"time"
)

// HTTP does not tell whether the client of a stream is slow or gone. The leader rolls back an idle transaction when a
// writer waits for it, so an abandoned one costs only its session. A stream with a transaction is therefore paused when
// another one would expire: it stays open until its place is needed.

const (
	// transactionIdle is how long a paused stream waits for its next request, and so does one of the web console.
	transactionIdle = time.Hour
	// maxPaused is the maximum number of paused streams of all users.
	maxPaused = 256
)

// isWaiting reports whether a stream still waits for the request of a turn. The caller holds the mutex.
func (l *streams) isWaiting(s *stream, turn uint32) bool {
	return !s.busy && s.turn == turn && l.open[s.id] == s
}

// stopWaiting ends the timer and the pause of a stream. The caller holds the mutex.
func (l *streams) stopWaiting(s *stream) {
	s.idle.Stop()
	if s.isPaused {
		s.isPaused = false
		l.paused = slices.DeleteFunc(l.paused, func(p *stream) bool { return p == s })
	}
}

// pause pauses a stream unless it has received another request. If there are too many then, the user with the most
// loses one.
func (l *streams) pause(s *stream, turn uint32) {
	l.expireChosen(func() *stream {
		if !l.isWaiting(s, turn) {
			return nil
		}
		s.isPaused, s.idle = true, time.AfterFunc(transactionIdle-l.idle, func() { l.expire(s, turn) })
		if l.paused = append(l.paused, s); len(l.paused) <= maxPaused {
			return nil
		}
		counts := make(map[string]int)
		for _, p := range l.paused {
			counts[p.user]++
		}
		return slices.MaxFunc(l.paused, func(a, b *stream) int { return counts[a.user] - counts[b.user] })
	})
}

// makeRoom closes the stream of a user that has paused for the longest time, and reports whether there was one.
func (l *streams) makeRoom(user string) bool {
	return l.expirePaused(func(s *stream) bool { return s.user == user })
}

// expirePaused closes the first paused stream that matches, and reports whether there was one.
func (l *streams) expirePaused(matches func(*stream) bool) bool {
	return l.expireChosen(func() *stream {
		if at := slices.IndexFunc(l.paused, matches); at >= 0 {
			return l.paused[at]
		}
		return nil
	})
}

// expire closes a stream unless it has received another request.
func (l *streams) expire(s *stream, turn uint32) {
	l.expireChosen(func() *stream {
		if l.isWaiting(s, turn) {
			return s
		}
		return nil
	})
}

// expireChosen closes the waiting stream that choose returns under the mutex, and reports whether it has returned one.
func (l *streams) expireChosen(choose func() *stream) bool {
	l.mu.Lock()
	s := choose()
	if s == nil {
		l.mu.Unlock()
		return false
	}
	l.remove(s)
	l.stopWaiting(s)
	if l.order = append(l.order, s.id); len(l.order) > maxEnded {
		delete(l.ended, l.order[0])
		l.order = l.order[1:]
	}
	l.ended[s.id] = s.turn
	l.mu.Unlock()
	s.close()
	return true
}
