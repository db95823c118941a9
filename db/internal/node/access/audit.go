package access

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// Audit logs an action that must be traceable to a user: logins, changes of users, tokens, settings, members and the
// schema, and copies of the database. Each line has the key audit. It contains only names, never values, SQL text or
// secrets. database is that of the session, if it is known. The default one is omitted.
func (ch *Checker) Audit(a *Account, remote, database, action, subject string, index raft.Index, why error) {
	attributes := []any{"audit", action, "user", a.Shown(), "credential", a.credential(), "address", remote, "node", ch.self.Node}
	if subject != "" {
		attributes = append(attributes, "subject", fault.ValidText(subject, fault.MaxLogged))
	}
	if database != "" && database != model.DefaultDatabase {
		attributes = append(attributes, "database", database)
	}
	if index != 0 {
		attributes = append(attributes, "index", index)
	}
	attributes = append(attributes, watch.Hidden)
	if why != nil {
		ch.log.Warn("refused", append(attributes, "err", why)...)
		return
	}
	ch.log.Info("done", attributes...)
}

const (
	// loginInterval is the minimum interval between log lines for accepted logins of a user with the same credential
	// from the same host, because programs connect often. refusedInterval is the one for refused logins.
	loginInterval   = time.Hour
	refusedInterval = 10 * time.Second
	// maxLogins limits the length of logins.seen. When it is reached, the map is cleared.
	maxLogins = 4096
)

// logins contains the times of the logins that were logged.
type logins struct {
	mu   sync.Mutex // guards seen
	seen map[login]time.Time
}

// shouldLog reports whether a login must be logged, and records it if so.
func (l *logins) shouldLog(x login, now time.Time) bool {
	interval := loginInterval
	if x.refused {
		interval = refusedInterval
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, seen := l.seen[x]; seen && now.Sub(last) < interval {
		return false
	}
	if l.seen == nil || len(l.seen) >= maxLogins {
		l.seen = make(map[login]time.Time)
	}
	l.seen[x] = now
	return true
}

type login struct {
	user, credential, host string
	refused                bool
}

// AuditLogin logs that a client was accepted, or the reason why it was refused.
func (ch *Checker) AuditLogin(a *Account, remote string, why error) {
	host, _, err := net.SplitHostPort(remote)
	if err != nil {
		host = remote // a program that embeds the node has no port
	}
	seen := login{a.Shown(), a.credential(), host, why != nil}
	if errors.Is(why, transport.ErrFailedLogins) {
		seen.user, seen.credential = "", "" // one line for all of the host's logins
	}
	if ch.logins.shouldLog(seen, time.Now()) {
		ch.Audit(a, remote, "", "login", "", 0, why)
	}
}
