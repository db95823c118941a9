package db

import (
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/raft"
)

// audit logs an action of the session's user that has succeeded.
func (s *session) audit(action, subject string, index raft.Index) {
	s.node.access.Audit(&s.account, s.remote, action, subject, index, nil)
}

// AuditLogin logs the login of a client. The node that relays a session has logged it.
func (s *session) auditLogin(why error) {
	if !s.relayed {
		s.node.access.AuditLogin(&s.account, s.remote, why)
	}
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
			s.audit("schema", strings.ToLower(verb.Text+" "+words.Next().Text), index)
		}
	}
}
