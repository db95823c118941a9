package session

import (
	"github.com/rsqld/rsqld/raft/replica"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// pong returns the answer to a Ping.
func (s *Session) pong(ping *sqlpb.Ping) *sqlpb.ServerFrame {
	pong := &sqlpb.Pong{Id: ping.Id}
	if ping.AsksLeader {
		leader, term, incarnation := s.server.cluster.Following()
		pong.Leader, pong.Term, pong.Incarnation = uint64(leader), uint64(term), incarnation
	}
	return &sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Pong{Pong: pong}}
}

// roundOfClient leaves the confirmation of a linearizable read to its client, tells it so, and returns a round that has
// ended. It returns nil if the confirmers of the request do not suffice. No frame of the answer may precede the call.
//
// A relay passes requests on with the fields that it does not know, and would not pass on the warning.
func (s *Session) roundOfClient(request uint64, confirmers []byte) *replica.SharedRead {
	if len(confirmers) == 0 || s.Relayed {
		return nil
	}
	round, term := s.server.cluster.ReadWith(confirmers)
	if round == nil {
		return nil
	}
	warning := &sqlpb.ServerFrame_Unconfirmed{Unconfirmed: &sqlpb.Unconfirmed{Id: request, Term: uint64(term)}}
	if s.send(false, &sqlpb.ServerFrame{Frame: warning}) != nil {
		return nil
	}
	return round
}

// leaveRoundToClient is roundOfClient for a read that may take long, unless Session.quick has begun its round. The
// client receives the warning at once, so that it need not repeat a long read if a follower is silent.
func (e *execution) leaveRoundToClient() {
	x := e.request
	if len(x.Confirmers) == 0 || e.level != sqlpb.Level_LEVEL_LINEARIZABLE {
		return
	}
	if e.round == nil {
		e.round = e.session.roundOfClient(x.Id, x.Confirmers)
	}
	e.session.Send()
}
