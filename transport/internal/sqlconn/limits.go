package sqlconn

import "time"

const (
	// SmallFrame is the maximum size in bytes of a frame whose memory is not taken from a budget.
	SmallFrame = 64 << 10
	// ReadBuffer is the size of the read buffer of a stream.
	ReadBuffer = 4 << 10
	// KeptBuffer is the maximum size of a buffer that a stream keeps for the next frame.
	KeptBuffer = 128 << 10
	// keptRequest is KeptBuffer for received frames: most sessions are idle most of the time, and most requests are
	// small.
	keptRequest = 16 << 10
	// FlushBytes is the size of the buffer at which Send flushes.
	FlushBytes = 64 << 10
)

const (
	// ClientIdle is the time without an answer of the node, also to pings, after which a client closes a connection.
	ClientIdle = 2 * time.Second
	// FinishTimeout is the maximum time that an ended session waits until its client has read the last frames.
	FinishTimeout = 250 * time.Millisecond
)
