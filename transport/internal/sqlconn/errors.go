package sqlconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"github.com/rsqld/rsqld/transport/wire"
)

// Causes of errors. Package transport documents them.
var (
	ErrClosed      = errors.New("closed at this end")
	ErrUnreachable = errors.New("no answer")
	ErrLost        = errors.New("connection lost")
	ErrRefused     = errors.New("refused by the other end")
	ErrFirstFrame  = errors.New("the first frame of the stream did not arrive in time")
	ErrBuffers     = errors.New("too much memory for requests and answers")
)

var errOtherEnd = fmt.Errorf("%w: the other end has closed it", ErrLost)

// ErrSilent ends a connection whose node does not answer.
var ErrSilent = fmt.Errorf("%w: the node has not answered for too long", ErrLost)

// Explain converts an error of TLS or of a socket into an error of this package.
func Explain(err error) error {
	var operation *net.OpError
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return ErrFirstFrame
	case errors.Is(err, net.ErrClosed):
		return ErrClosed
	case errors.As(err, &operation) && operation.Op == "remote error":
		return RefusedBy(operation.Err)
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}

// explainDial returns the reason why a client could not connect. The caller names the address.
func explainDial(ctx context.Context, err error) error {
	var operation *net.OpError
	switch {
	case IsRefused(err):
		return fmt.Errorf("%w: no process listens there", ErrUnreachable)
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("%w: is rsqld running there?", ErrUnreachable)
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, &operation) && operation.Op == "remote error":
		return RefusedBy(operation.Err)
	case errors.As(err, &operation), errors.Is(err, io.EOF):
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return err
}

// RefusedBy returns the error for a TLS alert of the other end.
func RefusedBy(alert error) error {
	return fmt.Errorf("%w: it does not accept the certificate or protocol of this end (%v): the certificate may have expired, or its authority may have been replaced; the log of the other end contains the reason", ErrRefused, alert)
}

// IsFrameError reports whether err belongs to a frame. All other errors belong to the connection.
func IsFrameError(err error) bool {
	return errors.Is(err, ErrBuffers) || errors.Is(err, wire.ErrFrame) || errors.Is(err, wire.ErrFrameTooLarge) || errors.Is(err, wire.ErrFrameTruncated)
}
