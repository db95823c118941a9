package tracker

// Window holds the messages in flight to one peer, oldest first. It is a ring buffer that grows on demand.
type Window struct {
	ring  []flight
	start int
	count int
	// bytes is the sum of the sizes of the messages in flight.
	bytes int
	// maxMessages (≥ 1) and maxBytes are the limits. At most one message exceeds maxBytes.
	maxMessages, maxBytes int
}

// flight is a message: the index of its last entry, and its size. The indexes in the ring are ascending.
type flight struct {
	last  uint64
	bytes int
}

// NewWindow returns an empty window for maxMessages messages and about maxBytes bytes.
func NewWindow(maxMessages, maxBytes int) Window {
	return Window{maxMessages: max(maxMessages, 1), maxBytes: max(maxBytes, 1)}
}

// Count returns the number of messages in flight.
func (w *Window) Count() int { return w.count }

// Bytes returns their size.
func (w *Window) Bytes() int { return w.bytes }

// Full reports whether another message must wait.
func (w *Window) Full() bool { return w.count >= w.maxMessages || w.bytes >= w.maxBytes }

// Add adds a message whose last entry is last. last must not be lower than that of the previous message, and the window
// must not be full.
func (w *Window) Add(last uint64, bytes int) {
	if w.Full() {
		panic("tracker: message added to a full window")
	}
	if w.count == len(w.ring) {
		w.grow()
	}
	w.ring[(w.start+w.count)%len(w.ring)] = flight{last, bytes}
	w.count++
	w.bytes += bytes
}

// FreeTo removes the messages whose last entry is at or below index.
func (w *Window) FreeTo(index uint64) {
	for w.count > 0 && w.ring[w.start].last <= index {
		w.bytes -= w.ring[w.start].bytes
		w.start = (w.start + 1) % len(w.ring)
		w.count--
	}
}

// Reset removes all messages.
func (w *Window) Reset() {
	w.ring, w.start, w.count, w.bytes = nil, 0, 0, 0
}

func (w *Window) grow() {
	size := min(max(2*len(w.ring), 4), w.maxMessages)
	ring := make([]flight, size)
	for i := range w.count {
		ring[i] = w.ring[(w.start+i)%len(w.ring)]
	}
	w.ring, w.start = ring, 0
}
