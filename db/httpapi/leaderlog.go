package httpapi

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// leaderQuestionTime bounds how long a question for the term delays the end of a request.
const leaderQuestionTime = 500 * time.Millisecond

// leaderLog logs the failovers that the sessions of a proxy see. A node that has been paused still names a former
// leader, so only a higher term shows a change.
type leaderLog struct {
	mu           sync.Mutex // guards the fields below
	epoch        string
	leader, term uint64
}

// note asks the node of a session for its term if the session knows another leader than the log.
func (l *leaderLog) note(conn *driver.Conn, logger *slog.Logger) {
	if !l.mu.TryLock() { // another request looks, and this one need not wait
		return
	}
	defer l.mu.Unlock()
	if id := conn.Leader(); id == 0 || id == l.leader || !conn.Connected() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaderQuestionTime)
	defer cancel()
	status, err := control.New(conn.Control).Status(ctx)
	if err == nil {
		err = l.add(status, logger)
	}
	if err != nil {
		logger.Debug("asking for the term of the leader", "err", err)
	}
}

// add compares the status of a node with the newest one. A recovery begins an epoch, whose terms may be lower.
func (l *leaderLog) add(status map[string]string, logger *slog.Logger) error {
	var leader, term uint64
	_, err := fmt.Sscan(status["leader"]+" "+status["term"], &leader, &term)
	if err != nil || leader == 0 || status["epoch"] == l.epoch && term <= l.term {
		return err
	}
	if l.leader != 0 && l.leader != leader {
		logger.Info("the cluster has a new leader", "leader", leader, "previous", l.leader)
	}
	l.epoch, l.leader, l.term = status["epoch"], leader, term
	return nil
}
