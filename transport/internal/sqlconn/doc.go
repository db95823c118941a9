// Package sqlconn contains the connections of clients, at both ends: frames over TLS, on a TCP connection or a Unix socket.
//
// A [Conn] is one session. It has its own connection, or a channel with its own flow control on a shared one. A [Dialer]
// chooses between them. The client's end closes a connection whose node does not answer (watch.go). A node uses an [End].
//
// The package does not import QUIC, so that programs with only the driver do not link it. It does not listen, admit clients
// or limit them: package transport does.
package sqlconn
