package sqlconn

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
)

// A node that refuses a client differs from one that is not reached, because only the second may answer later.
func TestExplainDial(t *testing.T) {
	const badCertificate = tls.AlertError(42)
	for cause, want := range map[error]error{
		&net.OpError{Op: "remote error", Err: badCertificate}: ErrRefused,
		&net.OpError{Op: "read", Err: io.ErrClosedPipe}:       ErrUnreachable,
		io.EOF: ErrUnreachable,
	} {
		ctx, cancel := context.WithCancel(t.Context())
		if got := explainDial(ctx, cause); !errors.Is(got, want) {
			t.Errorf("%v: got %v, want %v", cause, got, want)
		}
		cancel()
		if got := explainDial(ctx, cause); got != context.Canceled {
			t.Errorf("%v after the caller has given up: %v", cause, got)
		}
	}
}
