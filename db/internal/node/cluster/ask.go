package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// QueryTimeout limits the time in which a peer has to answer a query of its state.
const QueryTimeout = 300 * time.Millisecond

// ControlFrame returns the request with a control verb.
func ControlFrame(id uint64, name string, args ...string) *sqlpb.ClientFrame {
	return &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Control{Control: wire.NewControl(id, name, args...)}}
}

// Query sends a control verb to a peer in a new session, and returns its rows as structs, see package rows.
func Query[T any](ctx context.Context, cl *Cluster, peer raft.ID, verb string, args ...string) ([]T, *fault.Error) {
	var list []T
	failed := cl.Stream(ctx, peer, func(columns []string, row []any) error {
		one, err := rows.Decode[T](columns, row)
		list = append(list, one)
		return err
	}, verb, args...)
	if failed != nil {
		return nil, failed
	}
	return list, nil
}

// QueryOne is Query for an answer with exactly one row.
func QueryOne[T any](ctx context.Context, cl *Cluster, peer raft.ID, verb string, args ...string) (T, *fault.Error) {
	var none T
	list, failed := Query[T](ctx, cl, peer, verb, args...)
	if failed != nil {
		return none, failed
	}
	if len(list) != 1 {
		return none, fault.Protocol("node %d has answered %s with %d rows instead of one", peer, verb, len(list))
	}
	return list[0], nil
}

// Tell is Query for a verb whose rows are not needed.
func (cl *Cluster) Tell(ctx context.Context, peer raft.ID, verb string, args ...string) *fault.Error {
	return cl.Stream(ctx, peer, func([]string, []any) error { return nil }, verb, args...)
}

// Stream sends a control verb to a peer in a new session, and calls visit with each row as it arrives. An error of
// visit ends the session.
func (cl *Cluster) Stream(
	ctx context.Context, peer raft.ID, visit func(columns []string, row []any) error, name string, args ...string,
) *fault.Error {
	stream, err := cl.OpenRelay(ctx, peer, &sqlpb.Hello{
		Version: ProtocolVersion, Client: cl.self.Name})
	if err != nil {
		if ctx.Err() != nil {
			return fault.Ended(ctx)
		}
		return cl.LeaderLost(peer, err)
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	err = SendAndFlush(stream, ControlFrame(1, name, args...))
	var columns []string
	for err == nil {
		var frame sqlpb.ServerFrame
		if err = stream.Recv(&frame); err != nil {
			break
		}
		switch f := frame.Frame.(type) {
		case *sqlpb.ServerFrame_Columns:
			columns = nil
			for _, column := range f.Columns.Columns {
				columns = append(columns, column.Name)
			}
		case *sqlpb.ServerFrame_Rows:
			var more [][]any
			more, err = wire.DecodeRows(f.Rows.Packed, len(columns), int(f.Rows.Count))
			for _, row := range more {
				if err := visit(columns, row); err != nil {
					return fault.Protocol("reading the answer of node %d to %s: %v", peer, name, err)
				}
			}
		case *sqlpb.ServerFrame_Done:
			if !f.Done.More {
				return nil
			}
		case *sqlpb.ServerFrame_Error:
			e := f.Error
			return &fault.Error{Class: e.Class, Retry: e.Retry, Code: e.Code, Message: e.Message}
		}
	}
	return fault.OutcomeUnknown(fmt.Errorf("lost the connection to node %d before its answer: %w", peer, err))
}

// ProtocolVersion is the version of the SQL session protocol that this node supports.
const ProtocolVersion = 1

// Frames is the client's end of a session.
type Frames interface {
	Send(proto.Message) error
	Flush() error
	Recv(proto.Message) error
}

// SendAndFlush sends a frame immediately.
func SendAndFlush(stream Frames, frame *sqlpb.ClientFrame) error {
	if err := stream.Send(frame); err != nil {
		return err
	}
	return stream.Flush()
}

// OpenRelay opens a session on peer and sends hello.
func (cl *Cluster) OpenRelay(ctx context.Context, peer raft.ID, hello *sqlpb.Hello) (*transport.Stream, error) {
	stream, err := cl.endpoint.Relay(ctx, peer)
	if err != nil {
		return nil, err
	}
	unhook := context.AfterFunc(ctx, func() { stream.Close() })
	err = Greet(stream, hello)
	if !unhook() && err == nil {
		err = context.Cause(ctx) // the stream is closed or about to be closed
	}
	if err != nil {
		stream.Close()
		return nil, fmt.Errorf("opening a session at node %d: %w", peer, err)
	}
	return stream, nil
}

// Greet sends hello and waits for the Welcome. If the node refuses the session, the error is a *fault.Error.
func Greet(stream Frames, hello *sqlpb.Hello) error {
	if err := SendAndFlush(stream, &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Hello{Hello: hello}}); err != nil {
		return err
	}
	var answer sqlpb.ServerFrame
	if err := stream.Recv(&answer); err != nil {
		return err
	}
	switch refused, welcome := answer.GetError(), answer.GetWelcome(); {
	case refused != nil:
		return &fault.Error{Class: refused.Class, Retry: refused.Retry, Message: refused.Message}
	case welcome == nil:
		return fmt.Errorf("the answer to Hello is a %T", answer.Frame)
	case hello.Database != "" && hello.Database != cmp.Or(welcome.Database, model.DefaultDatabase):
		return fmt.Errorf("its program does not know named databases such as %q: upgrade it", hello.Database)
	}
	return nil
}

// QueryState returns the state of a member, or nil if it does not answer in time.
func (cl *Cluster) QueryState(ctx context.Context, id raft.ID) *control.State {
	if id == cl.self.Node {
		status := cl.replica.Status()
		return &control.State{
			Role: RoleName(id, status), Term: uint64(status.Term), Applied: uint64(status.Applied),
			Commit: uint64(status.Commit), Version: cl.version,
		}
	}
	state, failed := QueryOne[control.State](ctx, cl, id, "self")
	if failed != nil {
		return nil
	}
	return &state
}

// RoleName returns the role of a node with a status: leader, follower, candidate or learner.
func RoleName(id raft.ID, status raft.Status) string {
	switch {
	case status.Role == raft.Leader:
		return control.Leader
	case status.Role == raft.Candidate:
		return control.Candidate
	case !status.Configuration.Voter(id): // a node that has just joined has no configuration yet
		return control.Learner
	}
	return control.Follower
}
