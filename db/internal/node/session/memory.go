package session

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/command/commandpb"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
	"github.com/rsqld/rsqld/db/sqltext"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

const (
	// LargeRowBytes is the size above which a row has a frame of its own, and keeps its memory until the client has used it.
	LargeRowBytes = 2 * rowsFrameBytes
	// slowestClient is the number of bytes per second by which a large row extends receiveTimeout.
	slowestClient = 100 << 10
	// statementResultBytes is the memory for the result of one statement of an entry, without its rows, in a list that grows.
	statementResultBytes = 192
)

// sendLarge sends a large row without copying it. An HTTP client uses the memory of this process, so sendLarge returns only when
// it has finished with the row: when it has taken a later frame, which is certain after more of them than the pipe holds.
func (o *Output) sendLarge(row []byte) error {
	if err := o.Flush(true); err != nil {
		return err
	}
	o.sent++
	o.extraTime = time.Duration(len(row)/slowestClient) * time.Second
	defer func() { o.extraTime = 0 }()
	err := o.sendPacked(row, 1, true)
	if own, is := o.session.stream.(*nodeEnd); is && own.reserve != nil {
		for i := 0; i <= maxAnswers && err == nil; i++ {
			err = o.sendPacked(nil, 0, true)
		}
	}
	return err
}

// sendPacked sends a frame with a number of rows.
func (o *Output) sendPacked(rows []byte, count uint32, now bool) error {
	o.gathered += len(rows)
	return o.Send(&sqlpb.ServerFrame{Frame: &sqlpb.ServerFrame_Rows{Rows: &sqlpb.Rows{Id: o.request, Count: count, Packed: rows}}}, now)
}

// takeMemory takes memory from the budget until the caller calls free. It does not wait, and does not count small sizes.
func (sv *Server) takeMemory(bytes int) (free func(), failed *fault.Error) {
	if bytes <= transport.SmallFrame {
		return func() {}, nil
	}
	if !sv.memory.Requests.Take(int64(bytes)) {
		return nil, fault.Busy(sv.memory.Requests.Exhausted().Error())
	}
	return func() { sv.memory.Requests.Free(int64(bytes)) }, nil
}

// reserveResults takes the memory for the results of a script before it is proposed, because applying it cannot be refused.
func (sv *Server) reserveResults(ctx context.Context, script *commandpb.Script) (free func(), failed *fault.Error) {
	statements := 0
	for _, s := range script.Statements {
		if len(s.Sql) <= shortTextBytes && len(script.Statements) == 1 {
			break
		}
		for range sqltext.Statements(s.Sql) {
			if statements++; int64(statements)*statementResultBytes > sv.memory.Capacity() || ctx.Err() != nil {
				break
			}
		}
	}
	return sv.takeMemory(statements * statementResultBytes)
}

// returnedBytes returns the size of the rows that an entry has returned.
func returnedBytes(result *model.Result) (bytes int) {
	for _, statement := range result.Statements {
		bytes += len(statement.Rows)
	}
	return bytes
}
