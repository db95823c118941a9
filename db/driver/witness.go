package driver

import (
	"slices"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/driver/internal/balance"
	"github.com/rsqld/rsqld/db/driver/internal/waiting"
	"github.com/rsqld/rsqld/db/internal/contact"
	dbrows "github.com/rsqld/rsqld/db/internal/rows"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// witnessIdle is how long a witness stays open after its last question. It outlasts the pauses between frequent
// questions, but not much more, because it counts towards the connections that its user may have at the node.
const witnessIdle = time.Second

// witness is a session at which a Connector asks whether the leader hears another node. It is kept for the next
// question, because requests wait longest when the cluster is overloaded, and handshakes would then add to the load.
type witness struct {
	stream  Stream
	address string
	request uint64      // id of the last request
	expiry  *time.Timer // closes the stream
}

// askAbout asks another member whether the leader hears a node, and avoids the node if it does not. An address that
// is slow to answer is not avoided, because the whole cluster may be overloaded.
func (c *Connector) askAbout(q waiting.Question) (contact.Answer, error) {
	addresses := c.routes.witnesses(balance.Session{Node: q.Node, Address: q.Address})
	if w := c.witnesses[q.Node]; w != nil && w.expiry.Stop() {
		if !c.isResponsive(w) {
			c.streams.end(w.stream)
		} else if answer, err := c.ask(w, q); err == nil {
			return answer, nil
		}
		if at := slices.Index(addresses, w.address); at >= 0 {
			addresses = append(slices.Delete(addresses, at, at+1), w.address)
		}
	}
	var failures []error
	for a := range c.dialAll(c.streams.ctx, addresses) {
		if a.err == nil {
			_, a.err = c.greet(c.streams.ctx, a.stream, a.address, resumption{})
		}
		if a.err != nil {
			failures = append(failures, a.err)
			continue
		}
		answer, err := c.ask(&witness{stream: a.stream, address: a.address}, q)
		// This member may be cut off together with the node. If several lack a leader, there is probably none.
		if !IsOutage(err) || len(failures) >= maxMoves {
			return answer, err
		}
		failures = append(failures, err)
	}
	return contact.Answer{}, &unreachableError{failures}
}

// isResponsive reports whether a kept witness answers a ping about as fast as a new one would connect. A question may
// wait for an election, so its own limit would notice a paused witness much later.
func (c *Connector) isResponsive(w *witness) bool {
	w.request++
	ping := &sqlpb.ClientFrame{Frame: &sqlpb.ClientFrame_Ping{Ping: &sqlpb.Ping{Id: w.request}}}
	_, _, err := exchange(w.stream, Stagger+c.distances.of(w.address).newestDial, ping)
	return err == nil
}

// ask asks a witness, and keeps it if it has answered.
func (c *Connector) ask(w *witness, q waiting.Question) (answer contact.Answer, _ error) {
	w.request++
	columns, row, err := askVerb(w.stream, w.request, DialTimeout, contact.Verb, strconv.FormatUint(q.Node, 10))
	if err == nil {
		answer, err = dbrows.Decode[contact.Answer](columns, row)
	}
	if err != nil {
		c.streams.end(w.stream)
		return answer, err
	}
	if !answer.Heard {
		c.routes.unheard(q.Address, q.Node)
	}
	c.witnesses[q.Node], w.expiry = w, time.AfterFunc(witnessIdle, func() { c.streams.end(w.stream) })
	return answer, nil
}
