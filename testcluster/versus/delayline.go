package main

import (
	"slices"
	"time"
)

// A delayLine holds IPv4 packets back, and exchanges their addresses, so that they return to their machine.
type delayLine struct {
	delay time.Duration
	queue []heldPacket
}

type heldPacket struct {
	due  time.Time
	data []byte
}

// put copies a packet into the line. It ignores other protocols.
func (l *delayLine) put(packet []byte, now time.Time) {
	const headerBytes, source, destination = 20, 12, 16
	if len(packet) < headerBytes || packet[0]>>4 != 4 {
		return
	}
	data := slices.Clone(packet) // the checksums are sums, so the exchange keeps them
	copy(data[source:destination], packet[destination:headerBytes])
	copy(data[destination:headerBytes], packet[source:destination])
	l.queue = append(l.queue, heldPacket{now.Add(l.delay), data})
}

// wait returns the time until the next packet is due, and whether there is one.
func (l *delayLine) wait(now time.Time) (wait time.Duration, has bool) {
	if len(l.queue) == 0 {
		return 0, false
	}
	return max(0, l.queue[0].due.Sub(now)), true
}

// take returns the next packet that is due, or nil.
func (l *delayLine) take(now time.Time) (packet []byte) {
	if wait, has := l.wait(now); has && wait == 0 {
		packet, l.queue = l.queue[0].data, l.queue[1:]
	}
	return packet
}
