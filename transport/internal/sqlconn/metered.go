package sqlconn

import (
	"context"

	"google.golang.org/protobuf/proto"
)

// Metered is a client's Conn that waits for memory before it reads a frame above SmallFrame. It keeps the memory until
// the next Recv, or until it ends.
type Metered struct {
	*Conn
	free func() // or nil
}

// Meter returns a Conn that takes its memory from reserve. Nothing may be receiving.
func Meter(c *Conn, reserve func(ctx context.Context, bytes int) (free func(), err error)) *Metered {
	m := &Metered{Conn: c}
	c.receiver.large = func(bytes int) error {
		c.watch.end() // the silence is not that of the node
		defer c.watch.begin(0)
		free, err := reserve(c.ctx, bytes)
		if err != nil {
			return err
		}
		unhook := context.AfterFunc(c.ctx, free)
		m.free = func() {
			if unhook() {
				free()
			}
		}
		return nil
	}
	return m
}

// Recv releases the memory of the last frame, and receives the next one.
func (m *Metered) Recv(frame proto.Message) error {
	if m.free != nil {
		m.free()
		m.free = nil
	}
	return m.Conn.Recv(frame)
}
