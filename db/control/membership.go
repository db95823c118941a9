package control

import (
	"context"
	"time"
)

// JoinOptions describes a join token.
type JoinOptions struct {
	// Learner makes the new node a permanent learner.
	Learner bool
	// TTL is the lifetime of the token. The default is an hour.
	TTL time.Duration
}

// JoinToken returns a token that admits one node. The cluster keeps no copy of it.
func (c Client) JoinToken(ctx context.Context, o JoinOptions) (string, error) {
	var args []string
	if o.Learner {
		args = append(args, "learner")
	}
	if o.TTL != 0 {
		args = append(args, "ttl="+o.TTL.String())
	}
	issued, err := queryOne[IssuedToken](ctx, c, "token", args...)
	return issued.Token, err
}

// Remove permanently removes the member that has an id or a name. The disk of a voter keeps the key of the CA, so
// rotate the CA if others could read that disk.
func (c Client) Remove(ctx context.Context, node string) error {
	_, err := c.Visit(ctx, "remove", []string{node}, nil)
	return err
}

// Promote makes the learner that has an id or a name a voter.
func (c Client) Promote(ctx context.Context, node string) error {
	_, err := c.Visit(ctx, "promote", []string{node}, nil)
	return err
}

// Demote makes the voter that has an id or a name a permanent learner.
func (c Client) Demote(ctx context.Context, node string) error {
	_, err := c.Visit(ctx, "demote", []string{node}, nil)
	return err
}

// Transfer moves the leadership to the voter that has an id or a name, and returns the new leader. If node is empty,
// the leader chooses one.
func (c Client) Transfer(ctx context.Context, node string) (Member, error) {
	if node == "" {
		return queryOne[Member](ctx, c, "transfer")
	}
	return queryOne[Member](ctx, c, "transfer", node)
}
