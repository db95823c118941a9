package watch

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// Mark is a point on the path of a write. At is the time since the request of the client arrived, in microseconds.
type Mark struct {
	At   int64  `json:"at"`
	Node uint64 `json:"node"`
	// What is received, appended, stored, acknowledged, committed, applied or answered.
	What string `json:"what"`
}

// Path is the path of a write through the cluster, in the order of time.
type Path struct {
	Index  uint64 `json:"index"`
	Leader uint64 `json:"leader"`
	Marks  []Mark `json:"marks"`
}

// pathTime limits the time in which the nodes report the steps of an entry.
const pathTime = 500 * time.Millisecond

// Path asks all members for the times of a log entry, and combines them. Nodes that do not answer in time are missing, and so
// are steps of which a node has no note.
func (h *Hub) Path(ctx context.Context, index uint64) Path {
	ctx, cancel := context.WithTimeout(ctx, pathTime)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	traces := make(map[uint64][]Moment)
	for _, m := range h.source.Members() {
		asking.Go(func() {
			moments, err := h.source.Trace(ctx, m.ID, index)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			traces[m.ID] = moments
		})
	}
	asking.Wait()
	return combine(traces, index)
}

// combine converts the times of all nodes to that of the node that received the request. The clocks of two nodes are compared
// by a message and its answer: the middle between sending and receiving is the same moment on both.
func combine(traces map[uint64][]Moment, index uint64) Path {
	p := Path{Index: index, Marks: []Mark{}}
	for id, moments := range traces {
		if timeOf(moments, Acknowledged, 0) != 0 || timeOf(moments, Appended, 0) != 0 && timeOf(moments, Received, 0) == 0 {
			p.Leader = id
		}
	}
	client := p.Leader
	for id, moments := range traces {
		if id != p.Leader && timeOf(moments, Requested, 0) != 0 {
			client = id // it has relayed the request
		}
	}
	began, ended := timeOf(traces[client], Requested, 0), timeOf(traces[client], Finished, 0)
	leader := traces[p.Leader]
	if p.Leader == 0 || began == 0 || ended == 0 {
		return p
	}
	shift := began // what is subtracted from the times of the leader
	if p.Leader != client {
		shift += (timeOf(leader, Requested, 0) + timeOf(leader, Finished, 0) - began - ended) / 2
	}
	add := func(node uint64, what string, moment, shift int64) {
		if moment != 0 {
			p.Marks = append(p.Marks, Mark{At: (moment - shift) / 1000, Node: node, What: what})
		}
	}
	add(client, "received", began, began)
	add(p.Leader, "appended", timeOf(leader, Appended, 0), shift)
	add(p.Leader, "stored", timeOf(leader, Stored, 0), shift)
	add(p.Leader, "committed", timeOf(leader, Committed, 0), shift)
	add(p.Leader, "applied", timeOf(leader, Applied, 0), shift)
	for id, moments := range traces {
		if id == p.Leader {
			continue
		}
		sent, acknowledged := timeOf(leader, Sent, id), timeOf(leader, Acknowledged, id)
		add(id, "acknowledged", acknowledged, shift)
		received, answered := timeOf(moments, Received, 0), timeOf(moments, Answered, 0)
		if !slices.Contains([]int64{sent, acknowledged, received, answered}, 0) {
			own := shift + (received+answered-sent-acknowledged)/2
			add(id, "stored", timeOf(moments, Stored, 0), own)
			add(id, "applied", timeOf(moments, Applied, 0), own)
		}
	}
	add(client, "answered", ended, began)
	slices.SortStableFunc(p.Marks, func(a, b Mark) int { return cmp.Compare(a.At, b.At) })
	return p
}

// timeOf returns the time of the first moment of a step with a peer, or with any peer if that is 0. It returns 0 if there is none.
func timeOf(moments []Moment, step Step, peer uint64) int64 {
	for _, m := range moments {
		if m.Step == step && (peer == 0 || m.Peer == peer) {
			return m.At
		}
	}
	return 0
}
