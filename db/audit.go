package db

import (
	"encoding/hex"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/internal/fault"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

// audit logs an action that must be traceable to a user: logins, changes of users, tokens, settings, members and the
// schema, and copies of the database. Each line has the key audit. It contains only names, never values, SQL text or
// secrets.
func (s *session) audit(action, subject string, index raft.Index, why error) {
	attributes := []any{"audit", action, "user", s.account.shown(), "credential", s.account.credential(), "address", s.remote, "node", s.node.self.Node}
	if subject != "" {
		attributes = append(attributes, "subject", fault.ValidText(subject, fault.MaxLogged))
	}
	if index != 0 {
		attributes = append(attributes, "index", index)
	}
	if why != nil {
		s.node.log.Warn("refused", append(attributes, "err", why)...)
		return
	}
	s.node.log.Info("done", attributes...)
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

type login struct {
	user, credential, host string
	refused                bool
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

// auditLogin logs that a client was accepted, or the reason why it was refused.
func (s *session) auditLogin(why error) {
	host, _, err := net.SplitHostPort(s.remote)
	if err != nil {
		host = s.remote // a program that embeds the node has no port
	}
	seen := login{s.account.shown(), s.account.credential(), host, why != nil}
	if errors.Is(why, transport.ErrFailedLogins) {
		seen.user, seen.credential = "", "" // one line for all of the host's logins
	}
	if !s.relayed && s.node.logins.shouldLog(seen, time.Now()) {
		s.audit("login", "", 0, why)
	}
}

// credential returns a description of the session's credential without its secret.
func (a *account) credential() string {
	switch {
	case a.token != [32]byte{}:
		return "token " + hex.EncodeToString(a.token[:4])
	case a.own:
		return "node"
	case a.fixed != 0:
		return "key"
	}
	return "certificate"
}

// subjectOf returns the names in the arguments of an audited verb.
func subjectOf(verb string, args []string) string {
	switch verb {
	case "rotate":
		return args[0]
	case "user":
		return strings.Join(args[:min(2, len(args))], " ")
	case "set":
		names := slices.Clone(args)
		for i, arg := range names {
			names[i], _, _ = strings.Cut(arg, "=")
		}
		return strings.Join(names, " ")
	case "backup", "restore", "dump":
		return ""
	}
	return strings.Join(args, " ")
}

// Committed implements store.Owner. It logs the statements of a text that change the schema, by their first two words.
func (s *session) Committed(text string, index raft.Index) {
	for statement := ""; text != ""; {
		statement, text = sqltext.Split(text)
		words := sqltext.NewScanner(sqltext.Skip(statement))
		if verb := words.Next(); verb.Is("create", "alter", "drop") {
			s.audit("schema", strings.ToLower(verb.Text+" "+words.Next().Text), index, nil)
		}
	}
}
