package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime/debug"

	"github.com/quic-go/quic-go"

	"github.com/rsqld/rsqld/transport/internal/sqlconn"
)

// Causes of errors, wrapped by errors that describe the operation.
var (
	// ErrClosed means that the endpoint, connection or stream was closed at this end.
	ErrClosed = sqlconn.ErrClosed
	// ErrUnreachable means that no node answers at an address. No request was sent.
	ErrUnreachable = sqlconn.ErrUnreachable
	// errNotConnected means that there is currently no connection with a peer.
	errNotConnected = errors.New("not connected")
	// ErrLost means that an established connection was lost. The last requests may or may not have arrived.
	ErrLost = sqlconn.ErrLost
	// ErrRefused means that the other end refused the connection, because of the certificate, the version or a limit.
	// Its log contains the reason.
	ErrRefused = sqlconn.ErrRefused
	// errCancelled means that a stream was cancelled and its connection is still open.
	errCancelled = errors.New("stream cancelled")
	// ErrFingerprint means that the answering node belongs to another cluster than the join token. No request was sent
	// to it.
	ErrFingerprint = errors.New("the answering node belongs to another cluster than the token")
	// errSecret means that the answering node has not proved that it knows the join secret.
	errSecret = errors.New("the node does not accept this join secret")
	// ErrKeyRefused means that a peer could not store the authority's key durably.
	ErrKeyRefused = errors.New("the peer did not store the authority's key")
	// ErrSnapshotRefused means that a peer refused a snapshot or could not install it.
	ErrSnapshotRefused = errors.New("the peer did not install the snapshot")
)

var errSilent = fmt.Errorf("%w: the other end was silent for too long", ErrLost)

// code is the reason for closing a connection. Other versions use the same numbers, so they must not change.
type code = quic.ApplicationErrorCode

const (
	codeClosing   code = iota // the sender closes normally
	codeDuplicate             // the pair has a better connection
	codeMismatch              // version, fingerprint, cluster or node differ
	codeProtocol              // the other end violated the protocol
	codeDropped               // the peer is not a member anymore
	codeBusy                  // a limit is reached
	codeSilence               // the other end was silent for too long
	codeCloned                // another process runs as the same node, and the receiver must end
	codeContested             // another process runs as the same node, and that process must end
)

// Codes for cancelling streams. Sessions may use other codes.
const (
	streamClosed  quic.StreamErrorCode = iota // the sender does not need the stream anymore
	streamClosing                             // the sender's node closes
)

// explain converts an error of QUIC into an error of this package.
func explain(err error) error {
	var (
		application *quic.ApplicationError
		transport   *quic.TransportError
		stream      *quic.StreamError
	)
	switch {
	case err == nil:
		return nil
	case errors.As(err, &application):
		return explainClose(application)
	case errors.As(err, &stream):
		if !stream.Remote {
			return ErrClosed
		}
		return fmt.Errorf("%w by the other end with code %d", errCancelled, stream.ErrorCode)
	case sqlconn.IsRefused(err):
		return fmt.Errorf("%w: no process listens at its address anymore", ErrLost)
	case errors.As(err, new(*quic.StatelessResetError)):
		return fmt.Errorf("%w: the other end has given up the connection or was restarted", ErrLost)
	case errors.As(err, new(*quic.IdleTimeoutError)):
		return errSilent
	case errors.As(err, new(*quic.HandshakeTimeoutError)):
		return fmt.Errorf("%w: the handshake was not completed in time", ErrUnreachable)
	case errors.As(err, &transport):
		return explainTransport(transport)
	case errors.Is(err, quic.ErrTransportClosed), errors.Is(err, quic.ErrStreamClosed), errors.Is(err, quic.ErrServerClosed):
		return ErrClosed
	case errors.Is(err, os.ErrDeadlineExceeded):
		return sqlconn.ErrFirstFrame
	}
	return err
}

func explainClose(err *quic.ApplicationError) error {
	switch {
	case !err.Remote && err.ErrorCode == codeClosing:
		return ErrClosed
	case err.ErrorCode == codeDuplicate:
		return errDuplicate
	case err.Remote && err.ErrorCode == codeCloned:
		return clonedBy(err.ErrorMessage)
	case err.Remote && err.ErrorCode == codeContested:
		return errContested
	case !err.Remote || err.ErrorCode == codeClosing || err.ErrorCode == codeSilence:
		return fmt.Errorf("%w: %s", ErrLost, err.ErrorMessage)
	}
	return fmt.Errorf("%w: %s", ErrRefused, err.ErrorMessage)
}

// explainTransport distinguishes which end refused a handshake.
func explainTransport(err *quic.TransportError) error {
	alert, isAlert := alertOf(err)
	switch {
	case isAlert && err.Remote && alert == alertNoProtocol:
		return errNoMember
	case isAlert && err.Remote:
		return sqlconn.RefusedBy(alert)
	case isAlert:
		return innermost(err)
	case err.ErrorCode == quic.ConnectionRefused && err.Remote:
		return fmt.Errorf("%w: it has too many concurrent handshakes, or is closing; try again", ErrRefused)
	case err.ErrorCode == quic.ConnectionRefused:
		return ErrClosed
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}

// alertOf returns the TLS alert in an error of the handshake (RFC 9001 §4.8: codes 0x100 to 0x1ff).
func alertOf(err *quic.TransportError) (tls.AlertError, bool) {
	const first = 0x100
	return tls.AlertError(err.ErrorCode & 0xff), err.ErrorCode >= first && err.ErrorCode < first+0x100
}

// innermost returns the error of this end's verification without the text that QUIC adds.
func innermost(err *quic.TransportError) error {
	for _, inner := range err.Unwrap() {
		if inner != nil && !errors.Is(inner, os.ErrClosed) && inner.Error() != "use of closed network connection" {
			return inner
		}
	}
	return err
}

// alertNoProtocol is the TLS alert no_application_protocol, with which a node with Config.OnlyJoins answers a peer.
const alertNoProtocol tls.AlertError = 120

// errNoMember is expected for a moment after each admission, because the leader dials the new node at once.
var errNoMember = fmt.Errorf("%w: the process there is not a member yet", ErrUnreachable)

// errDuplicate means that a connection was closed because the two nodes have another one.
var errDuplicate = fmt.Errorf("%w: the two nodes have another one", ErrLost)

// protect recovers from a panic and closes the connection. Every goroutine that handles received data defers it first,
// so that received data cannot end the node.
func (e *Endpoint) protect(conn *quic.Conn) {
	if value := recover(); value != nil {
		e.log.Error("serving a connection panicked", "node", e.self, "address", conn.RemoteAddr().String(), "err", panicError(value))
		shut(conn, codeProtocol, "serving the connection panicked, see the log of this node")
	}
}

// protectSocket is protect for the connection of a client.
func (e *Endpoint) protectSocket(socket net.Conn) {
	if value := recover(); value != nil {
		e.log.Error("serving a connection panicked", "node", e.self, "address", socket.RemoteAddr().String(), "err", panicError(value))
		socket.Close()
	}
}

// panicError describes a panic with its stack. Only a deferred function may call it.
func panicError(value any) error { return fmt.Errorf("panic: %v\n%s", value, debug.Stack()) }
