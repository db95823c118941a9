package session

import (
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// valuesRequest is an Execute or a Begin.
type valuesRequest interface {
	GetSessionValues() *sqlpb.SessionValues
	GetOtherZone() bool
}

// valuesOf returns the session values with which a request begins.
func (s *Session) valuesOf(r valuesRequest) model.SessionValues {
	v := s.engine.DecodeSessionValues(r.GetSessionValues())
	if s.beginsInOtherZone(r) {
		v.Switches |= sqlite.NoLocalTime
	}
	return v
}

// beginsInOtherZone reports whether a request has no session values yet, and its client or the client's node is not in
// UTC. A relay passes this on beside the values instead of choosing them: they are part of the digest of a write, which
// must be the same if the client repeats the write at a node in another zone.
func (s *Session) beginsInOtherZone(r valuesRequest) bool {
	return r.GetSessionValues() == nil && (r.GetOtherZone() || s.server.hasOtherZone && !s.Relayed)
}

// setValues stores the session values of an error from the leader. It has none if the request has not changed them.
func (e *execution) setValues(changed *sqlpb.SessionValues) {
	e.values = nil
	if changed != nil {
		values := e.session.engine.DecodeSessionValues(changed)
		e.values = &values
	}
}

// sessionValues returns the session values for the next statement.
func (e *execution) sessionValues() model.SessionValues {
	if e.values != nil {
		return *e.values
	}
	return e.session.valuesOf(e.request)
}

// updateValues updates the session values after a statement outside of a transaction.
func (e *execution) updateValues(p model.Piece) {
	if p.SetsSession() {
		values := e.sessionValues().After(p)
		e.values = &values
	}
}

// endDeferral tells the client that a transaction with these values has taken its PRAGMA defer_foreign_keys.
func (e *execution) endDeferral(v model.SessionValues) {
	if v.DeferForeignKeys {
		v.DeferForeignKeys = false
		e.values = new(v)
	}
}

// changedValues returns the session values for the client, or nil if the client has them.
func (e *execution) changedValues() *sqlpb.SessionValues {
	if e.values == nil && (e.session.InTransaction() || e.request.InTransaction || e.request.SessionValues != nil) {
		return nil
	}
	return e.sessionValues().Message()
}
