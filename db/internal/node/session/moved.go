package session

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// AnnounceLeader makes each session inform its client of the leader. It does not wait for them.
func (sv *Server) AnnounceLeader() {
	for _, s := range sv.open.all() {
		s.announce()
	}
}

// AnnounceMembers informs the clients that can move to other nodes if the members or their readiness have changed since its last
// call. It does not wait for them. Only one goroutine may call it.
func (sv *Server) AnnounceMembers() {
	roster := sv.progress.Roster()
	if slices.EqualFunc(roster, sv.announced, func(a, b *sqlpb.Member) bool { return proto.Equal(a, b) }) {
		return
	}
	sv.announced = roster
	for _, s := range sv.open.all() {
		if _, local := s.stream.(*nodeEnd); !local && !s.Relayed {
			s.announce()
		}
	}
}

// announce makes the session send a Moved when it executes no request.
func (s *Session) announce() {
	if s.moved.Swap(true) {
		return
	}
	go func() {
		select {
		case s.turn <- struct{}{}:
			s.moved.Store(false)
			s.sendMoved()
			<-s.turn
		case <-s.stream.Context().Done():
		}
	}()
}

// sendMoved informs the client of the current leader and members.
func (s *Session) sendMoved() {
	leader, _, _ := s.server.replica.Leader()
	s.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Moved{
		Moved: &sqlpb.Moved{Leader: uint64(leader), Members: s.server.progress.Roster()}}})
}
