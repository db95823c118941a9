// Package admin implements the control verbs: the requests of a session that are not SQL.
//
// One table says for each verb which role it needs, whether it runs on the leader, and whether it is audited. A verb parses its
// arguments, calls the part that does the work, and formats the result. Backups, dumps and the change feed send their results
// in parts. docs/protocol.md describes the verbs.
package admin
