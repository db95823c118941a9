package incident

import (
	"context"
	"encoding/json"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/task"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
)

const (
	// shareInterval is the time after which a member that has connected gets the list.
	shareInterval = time.Second
	// shareTimeout limits the wait for one member.
	shareTimeout = 3 * time.Second
)

// Contact is a connected member. It gets the list again when any field changes.
type Contact struct {
	Node raft.ID
	// Since is when it has connected. It may have lost its list before.
	Since time.Time
	// Configuration is the index of the newest change of the members, which decides whom it believes.
	Configuration raft.Index
}

// Sender sends a List to the members that may lack a part of it.
type Sender struct {
	List *List
	// Contacts returns the other members that are connected.
	Contacts func() []Contact
	// Send passes the JSON of a list to a member, and reports whether that needs no further attempt.
	Send func(ctx context.Context, to raft.ID, list string) bool

	// sent contains the version of the list that each contact has.
	sent map[Contact]uint64
}

// Run shares the list until ctx ends.
func (s *Sender) Run(ctx context.Context) {
	for ctx.Err() == nil {
		s.Share(ctx)
		select {
		case <-s.List.changed:
		case <-time.After(transport.UntilNext(shareInterval)):
		case <-ctx.Done():
		}
	}
}

// Share makes one attempt for each contact that lacks the present list.
func (s *Sender) Share(ctx context.Context) {
	select {
	case s.List.sharing <- struct{}{}:
		defer func() { <-s.List.sharing }()
	case <-ctx.Done():
		return
	}
	list, version := s.List.current()
	if len(list) == 0 {
		return
	}
	var due []Contact
	sent := make(map[Contact]uint64)
	for _, contact := range s.Contacts() {
		if has, isKnown := s.sent[contact]; isKnown && has == version {
			sent[contact] = version
		} else {
			due = append(due, contact)
		}
	}
	if s.sent = sent; due == nil {
		return
	}
	text, err := json.Marshal(list)
	if err != nil {
		s.List.log.Error("cannot send the list of incidents", "err", err)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, shareTimeout)
	defer cancel()
	for i, isDone := range task.InParallel(due, func(to Contact) bool { return s.Send(ctx, to.Node, string(text)) }) {
		if isDone {
			sent[due[i]] = version
		}
	}
}
