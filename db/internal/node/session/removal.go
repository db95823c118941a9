package session

import "github.com/rsqld/rsqld/db/internal/node/fault"

// RefuseRows makes all sessions refuse statements and exports, because the node was removed from its cluster. They stay
// open, so that a program with an embedded node gets the reason at once, and can still ask for the status.
func (sv *Server) RefuseRows(removal error) { sv.removal.Store(&removal) }

// CheckMember returns the error for a request after RefuseRows, or nil.
func (s *Session) CheckMember() *fault.Error {
	if removal := s.server.removal.Load(); removal != nil {
		return fault.NoLeader((*removal).Error())
	}
	return nil
}
