package rqlite

import (
	"errors"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// key returns the idempotency key of the request, or an empty one. rqlite has no such header.
func (c *call) key() string { return c.request.Header.Get("Idempotency-Key") }

// checkKey refuses a request with a key that may become several log entries. The cluster remembers one entry for a key,
// and whether statements without a transaction share an entry depends on their errors, which may differ in a retry.
func (c *call) checkKey(k kind, statements []driver.Statement) error {
	isOneEntry := len(statements) <= 1 || c.transaction || c.queue && k == kindExecute
	if c.key() == "" || k == kindQuery || isOneEntry || !slices.ContainsFunc(statements, mayWrite) {
		return nil
	}
	return badRequest(errors.New("an Idempotency-Key protects one write, and this request has several statements; " +
		"nothing was executed: add the parameter transaction and leave out any BEGIN and COMMIT, " +
		"or send each statement with a key of its own"))
}

func mayWrite(s driver.Statement) bool {
	for statement := range sqltext.Statements(s.SQL) {
		if !sqltext.IsSelect(statement) {
			return true
		}
	}
	return false
}
