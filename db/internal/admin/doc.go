// Package admin implements the control verbs: the requests of a session that are not SQL.
//
// One table says for each verb which role it needs, whether a user who is bound to a database may use it, whether it runs on the
// leader, and whether it is audited. A verb parses its arguments, calls the part that does the work, and formats the result.
// Backups, dumps, restores and the change feed concern the session's database, and send their results in parts.
// docs/protocol.md describes the verbs.
package admin
