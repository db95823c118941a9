package watch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// historyTime is how long a Hub keeps frames for pages that are opened later.
	historyTime = 5 * time.Minute
	// maxRecent is the number of frames that a page may be behind. After that it receives the full state again.
	maxRecent = 50
	// maxEvents is the maximum number of events in the full state.
	maxEvents = 500
	// gatherTime is how long a new Hub waits for the first reports of all members.
	gatherTime = 50 * time.Millisecond
	// togetherTime is how long a Hub waits for the reports of the other members after the first one. All nodes on a machine report
	// at the same time.
	togetherTime = 5 * time.Millisecond
	// retryTime is the time between two attempts to follow a member.
	retryTime = 250 * time.Millisecond
	// repeatTime is the time in which the same event of several nodes counts as one.
	repeatTime = 10 * time.Second
)

// Member is a member of the cluster.
type Member struct {
	ID      uint64 `json:"id"`
	Name    string `json:"name"`
	Address string `json:"address"`
}

// Source gives a Hub access to the members of a cluster.
type Source interface {
	Members() []Member
	// Follow calls report with each report of a member until ctx ends or the connection is lost. The first report contains all
	// events that the member knows.
	Follow(ctx context.Context, id uint64, report func(Report)) error
	// Trace returns the times of a log entry on a member.
	Trace(ctx context.Context, id, index uint64) ([]Moment, error)
}

// Frame is a change of the state of the cluster.
type Frame struct {
	Time int64 `json:"t"` // Unix milliseconds
	// Full is set if the frame contains the whole state. Otherwise it contains only what has changed.
	Full    bool     `json:"full,omitempty"`
	Members []Member `json:"members,omitempty"`
	Nodes   []Report `json:"nodes,omitempty"`
	// Lost contains the reasons why members are unreachable. It is null if nothing has changed.
	Lost   map[uint64]string `json:"lost"`
	Events []Event           `json:"events,omitempty"`
}

// Hub collects the state of a cluster while a Page is open.
type Hub struct {
	source Source

	mu      sync.Mutex // guards the fields below
	pages   int
	stop    func()        // ends the collection and waits for it
	changed chan struct{} // closed and replaced with each frame
	state   Frame         // the full state
	recent  [][]byte      // the newest frames
	count   uint64        // of all frames
	past    []pastFrame   // the frames of historyTime, not more than two a second unless something happened
}

type pastFrame struct {
	at   time.Time
	text []byte
}

// NewHub returns a Hub.
func NewHub(source Source) *Hub { return &Hub{source: source, changed: make(chan struct{})} }

// Source returns the source of the Hub.
func (h *Hub) Source() Source { return h.source }

// Page is a reader of the frames.
type Page struct {
	hub  *Hub
	next uint64 // the number of the next frame, or 0 before the first one
	past bool   // the history was sent
}

// Open starts to collect the state. The caller must close the Page.
func (h *Hub) Open() *Page {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pages++; h.pages == 1 {
		ctx, cancel := context.WithCancel(context.Background())
		h.state = Frame{Full: true}
		var running sync.WaitGroup
		running.Go(func() { h.collect(ctx) })
		h.stop = func() {
			cancel()
			running.Wait()
		}
	}
	return &Page{hub: h}
}

// Close ends the collection after the last page.
func (p *Page) Close() {
	h := p.hub
	h.mu.Lock()
	stop := func() {}
	if h.pages--; h.pages == 0 {
		stop = h.stop
	}
	h.mu.Unlock()
	stop()
}

// Next waits for the next frame and returns it in JSON. The first frame contains the full state. The second message is an object
// whose field history contains the frames of the last minutes.
func (p *Page) Next(ctx context.Context) ([]byte, error) {
	h := p.hub
	for {
		h.mu.Lock()
		changed := h.changed
		text := p.dequeue()
		h.mu.Unlock()
		if text != nil {
			return text, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// dequeue returns the next message, or nil. The caller holds the lock of the Hub.
func (p *Page) dequeue() []byte {
	h := p.hub
	oldest := h.count - uint64(len(h.recent)) + 1
	switch {
	case h.state.Time == 0:
		return nil
	case p.next < oldest || p.next == 0:
		p.next = h.count + 1
		return encode(h.state)
	case !p.past:
		p.past = true
		return h.history()
	case p.next > h.count:
		return nil
	}
	p.next++
	return h.recent[p.next-1-oldest]
}

// history returns the past frames in one message.
func (h *Hub) history() []byte {
	text := []byte(`{"history":[`)
	for i, f := range h.past {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, f.text...)
	}
	return append(text, "]}"...)
}

func encode(f Frame) []byte {
	text, _ := json.Marshal(f) // cannot fail: the type contains no interfaces or floats
	return text
}

// publish adds a frame. keeps reports whether the history needs it.
func (h *Hub) publish(f Frame, keeps bool) {
	text, now := encode(f), time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.apply(f)
	h.count++
	h.recent = append(h.recent, text)
	h.recent = slices.Delete(h.recent, 0, max(0, len(h.recent)-maxRecent))
	if last := len(h.past) - 1; keeps || last < 0 || now.Sub(h.past[last].at) >= RestInterval {
		h.past = append(h.past, pastFrame{now, text})
	}
	old := slices.IndexFunc(h.past, func(f pastFrame) bool { return now.Sub(f.at) < historyTime })
	h.past = slices.Delete(h.past, 0, max(old, 0))
	close(h.changed)
	h.changed = make(chan struct{})
}

// apply changes the full state. The caller holds h.mu.
func (h *Hub) apply(f Frame) {
	s := &h.state
	s.Time = f.Time
	if f.Members != nil {
		s.Members = f.Members
		s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(r Report) bool {
			return !slices.ContainsFunc(f.Members, func(m Member) bool { return m.ID == r.ID })
		})
	}
	for _, report := range f.Nodes {
		if i := slices.IndexFunc(s.Nodes, func(r Report) bool { return r.ID == report.ID }); i >= 0 {
			s.Nodes[i] = report
		} else {
			s.Nodes = append(s.Nodes, report)
		}
	}
	if f.Lost != nil {
		s.Lost = f.Lost
	}
	s.Events = append(s.Events, f.Events...)
	slices.SortStableFunc(s.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	s.Events = slices.Delete(s.Events, 0, max(0, len(s.Events)-maxEvents))
}

// fresh returns the events without those that are known from another node. Several nodes report a change of the members.
func (h *Hub) fresh(events []Event) (unknown []Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		if e.Kind == "member" && slices.ContainsFunc(slices.Concat(h.state.Events, unknown), func(o Event) bool {
			return o.Text == e.Text && max(o.At-e.At, e.At-o.At) < repeatTime.Milliseconds()
		}) {
			continue
		}
		unknown = append(unknown, e)
	}
	return unknown
}

// Stream sends the messages of a new Page as Server-Sent Events until ctx ends, the client disconnects, or permitted returns false.
func (h *Hub) Stream(ctx context.Context, w http.ResponseWriter, permitted func() bool) {
	page := h.Open()
	defer page.Close()
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	for permitted() {
		text, err := page.Next(ctx)
		if err != nil {
			return
		}
		_, err = w.Write(append(append([]byte("data: "), text...), "\n\n"...))
		if errors.Join(err, out.Flush()) != nil {
			return // the client has disconnected
		}
	}
}
