package raft

import "errors"

// Errors of Propose, Read, Change and Transfer. The call had no effect.
var (
	// ErrNotLeader is returned if this node is not the leader, or cannot confirm that it is. Status returns the leader,
	// if it is known.
	ErrNotLeader = errors.New("not the leader")
	// ErrTermChanged is returned if the current term is not the one that the caller specified.
	ErrTermChanged = errors.New("the term has changed")
	// ErrBusy is returned if Config.MaxUncommittedBytes of proposals are not committed yet, or if
	// Config.MaxPendingReads reads are not confirmed yet.
	ErrBusy = errors.New("too much is waiting to be committed")
	// ErrTransferring is returned while the leader transfers its leadership.
	ErrTransferring = errors.New("leadership is being transferred")
	// errNoProposal is returned if Propose is called without data.
	errNoProposal = errors.New("nothing to propose")
)

// Errors of Change and Transfer.
var (
	// ErrChangePending is returned if the last configuration is not committed yet, or if the leader has not committed
	// an entry of its own term yet. The caller may retry.
	ErrChangePending = errors.New("another configuration change is pending")
	// ErrUnsupportedChange is returned if a Membership contains no node, node 0, or a node twice.
	ErrUnsupportedChange = errors.New("a change names each of its nodes once, and at least one")
	// ErrMember is returned if the node to add is already a member.
	ErrMember = errors.New("already a member")
	// ErrReused is returned if the node to add was removed before. IDs are never reused.
	ErrReused = errors.New("removed before, and ids are not used again: join as a new node with an empty data directory")
	// ErrTooManyMembers is returned if the cluster would have more than MaxMembers members.
	ErrTooManyMembers = errors.New("too many members")
	// ErrNotMember is returned if the node to remove is not a member.
	ErrNotMember = errors.New("not a member")
	// ErrNotLearner is returned if the node to promote is not a learner.
	ErrNotLearner = errors.New("not a learner")
	// ErrNotVoter is returned if the node to demote, or the target of a transfer, is not a voter or is leaving the
	// voters.
	ErrNotVoter = errors.New("not a voter")
	// ErrNotCaughtUp is returned if the learner to promote still lacks old entries (§4.2.1).
	ErrNotCaughtUp = errors.New("not caught up with the leader's log")
	// ErrLastVoter is returned if the cluster would have no voters.
	ErrLastVoter = errors.New("the last voter cannot be removed")
	// ErrNoTarget is returned if no voter can receive the leadership.
	ErrNoTarget = errors.New("no voter to transfer leadership to")
)

// Errors of Step, which drops the message. None is fatal: networks duplicate and delay messages, and peers may be
// faulty.
var (
	// errStaleTerm is returned for a message of an older term.
	errStaleTerm = errors.New("message of an older term")
	// ErrStale is returned for an answer that is no longer needed.
	ErrStale = errors.New("message no longer matters")
	// ErrIgnored is returned for a message that the node must ignore according to the protocol.
	ErrIgnored = errors.New("message is ignored")
	// errRemovedSender is returned for a message of a removed node. The sender receives a Removed message.
	errRemovedSender = errors.New("message of a removed node")
	// ErrMalformed is returned for a message that no correct peer sends.
	ErrMalformed = errors.New("malformed message")
)

// ErrLost is returned by New for the only voter of a cluster if its log is shorter than what it acknowledged: no other
// node has the missing entries.
var ErrLost = errors.New("acknowledged entries are lost")
