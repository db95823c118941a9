package sqlconn

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/transport/wire"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// watch closes a client's connection whose node does not answer. The kernel notices a dead machine only after minutes
// if it has not confirmed data, and never notices a process that hangs.
//
// While the client waits, watch sends a Ping a few times per ClientIdle, which a node answers also during a request.
// Connections that are not in use cost nothing: the timer stops. The sessions of a shared connection have one watch.
type watch struct {
	conn  *Conn
	idle  time.Duration
	timer *time.Timer

	waiting atomic.Int32 // number of goroutines that send or receive
	running atomic.Bool  // the timer runs
	// moved counts the reads of the socket, and its writes of a full TLS record. The kernel accepts small writes also while
	// the node hangs.
	moved atomic.Uint64
	// read is the time of the newest read, in nanoseconds after processStart.
	read atomic.Int64
	// large reports that a large request was sent after the last answer. The node may not have received it completely, or
	// waits for memory before it reads the rest.
	large atomic.Bool

	// These fields belong to the timer: the last value of moved, and how often it did not change.
	seen   uint64
	silent int
}

const (
	// watchSteps is the number of checks per ClientIdle.
	watchSteps = 4
	// hangFactor is twice the factor by which the limit is longer if the node's machine works, which may only be busy.
	hangFactor = 5
	// largeIdle is the time without an answer after which a client abandons a large request.
	largeIdle = 30 * time.Second
	// fullRecord is the maximum number of bytes of data in a TLS record.
	fullRecord = 16 << 10
)

// watchedSocket counts the reads and writes of a socket.
type watchedSocket struct {
	net.Conn
	watch *watch
}

func (s watchedSocket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	s.watch.moved.Add(1)
	s.watch.read.Store(int64(time.Since(processStart)))
	s.watch.large.Store(false)
	return n, err
}

func (s watchedSocket) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	if n >= fullRecord {
		s.watch.moved.Add(1)
	}
	return n, err
}

var processStart = time.Now()

// hasJustRead reports whether the client has received data within the last millisecond.
func (w *watch) hasJustRead() bool {
	return w != nil && time.Since(processStart)-time.Duration(w.read.Load()) < time.Millisecond
}

// start begins the watch of a connection. Methods of a nil watch have no effect.
func (w *watch) start(c *Conn) {
	w.conn, c.watch = c, w
	w.timer = time.AfterFunc(time.Hour, w.check)
	w.timer.Stop()
}

// begin is called before the client receives, and before it sends a number of bytes. end is called afterwards.
func (w *watch) begin(bytes int) {
	if w == nil {
		return
	}
	w.waiting.Add(1)
	if bytes > SmallFrame {
		w.large.Store(true)
	}
	if !w.running.Load() && w.running.CompareAndSwap(false, true) {
		w.timer.Reset(w.idle / watchSteps)
	}
}

func (w *watch) end() {
	if w != nil {
		w.waiting.Add(-1)
	}
}

// stop ends the watch if c is its connection, and not a channel of it.
func (w *watch) stop(c *Conn) {
	if w != nil && w.conn == c {
		w.timer.Stop()
	}
}

// check runs regularly while the client sends or receives.
func (w *watch) check() {
	if w.conn.ctx.Err() != nil {
		return
	}
	if w.waiting.Load() == 0 {
		w.silent = 0
		w.running.Store(false)
		if w.waiting.Load() == 0 || !w.running.CompareAndSwap(false, true) {
			return
		}
	}
	if moved := w.moved.Load(); moved != w.seen {
		w.seen, w.silent = moved, 0
	} else if w.silent++; time.Duration(w.silent)*w.idle/watchSteps >= w.limit() {
		w.conn.cancel(ErrSilent)
		w.conn.Close()
		return
	}
	w.timer.Reset(w.idle / watchSteps)
	w.ping()
}

// limit returns the time without an answer after which the connection is lost.
func (w *watch) limit() time.Duration {
	_, local := w.conn.socket.(*net.UnixConn)
	late, _, known := unconfirmed(w.conn.socket)
	switch {
	case w.large.Load():
		return max(w.idle, largeIdle)
	case local || known && late == 0:
		return w.idle * hangFactor / 2
	}
	return w.idle
}

// ping sends a Ping, unless the client is sending.
func (w *watch) ping() {
	c := w.conn
	if !c.sending.TryLock() {
		return
	}
	defer c.sending.Unlock()
	ping, err := wire.AppendFrame(nil, &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Ping{Ping: new(sqlpb.Ping)}})
	if err != nil || len(c.out) > 0 {
		return
	}
	if c.isShared() {
		ping = wire.AppendChunk(nil, wire.Chunk{Kind: wire.ChunkPing})
	}
	_, _ = c.tls.Write(ping) // Recv returns the error of the connection
}
