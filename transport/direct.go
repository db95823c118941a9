package transport

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A direct packet carries a small message beside the QUIC connection of two members, on the same sockets. QUIC
// acknowledges datagrams, so that a heartbeat and its answer need three packets, several timers and more than ten
// goroutine switches. That was most of the processor time of an idle node.
//
// The TLS session of the connection provides the keys. A packet consists of:
//
//	0       0; the first byte of a QUIC packet is at least 64
//	1–8     tag of the sender's direction
//	9–16    number of the packet in its direction; the receiver drops packets with lower numbers than the last one
//	17–24   time of sending by the sender's clock
//	25–32   echo: the time in the last packet that the sender has received, plus the time since then; 0 if it was echoed
//	        before
//	33–     message, as in a datagram
//
// Everything from byte 17 is encrypted with AES-128-GCM. The number is the nonce, and the bytes before are
// authenticated too.
//
// Some networks may drop packets that are not QUIC. Therefore a node sends direct packets only while an echo proves
// that they arrive, and datagrams otherwise. Clock messages are always sent directly too, to obtain the first echo.
const (
	directHeader = 17
	directTimes  = 16
	directLabel  = "EXPORTER-rsqld-direct"
)

// direct sends and receives the direct packets of a link.
type direct struct {
	write func([]byte, net.Addr) (int, error)
	begun time.Time // the origin of the times in packets
	in    direction // used by the goroutine that reads direct packets
	mu    sync.Mutex
	out   direction // guarded by mu
	// offset is the time in the last packet less this node's time at its arrival, or 0 if it was echoed.
	offset atomic.Int64
	// proven is the time of the last echo, 0 if there was none.
	proven atomic.Int64
	// received counts packets.
	received atomic.Uint64
}

// direction contains the key of a direction and the number of its last packet.
type direction struct {
	tag    []byte
	aead   cipher.AEAD
	number uint64
	buffer []byte

	nonceMemory [12]byte
}

// exporter derives a secret from a TLS session (RFC 8446 §7.5).
type exporter func(label string, context []byte, length int) ([]byte, error)

func newDirect(export exporter, dialled bool, write func([]byte, net.Addr) (int, error)) (*direct, error) {
	from, to := "listener", "dialler"
	if dialled {
		from, to = to, from
	}
	d := &direct{write: write, begun: time.Now()}
	var err error
	if d.out, err = newDirection(export, from); err != nil {
		return nil, err
	}
	d.in, err = newDirection(export, to)
	return d, err
}

func newDirection(export exporter, from string) (direction, error) {
	secret, err := export(directLabel, []byte(from), 8+16)
	if err != nil {
		return direction{}, fmt.Errorf("deriving the keys for direct packets: %w", err)
	}
	block, err := aes.NewCipher(secret[8:])
	if err != nil {
		return direction{}, err
	}
	aead, err := cipher.NewGCM(block)
	return direction{tag: secret[:8], aead: aead}, err
}

// works reports whether the peer has recently received direct packets.
func (d *direct) works(life time.Duration) bool {
	proven := d.proven.Load()
	return proven != 0 && d.now()-proven < int64(life)
}

// now is positive.
func (d *direct) now() int64 { return int64(time.Since(d.begun)) + 1 }

// send sends a message to the peer's address.
func (d *direct) send(message []byte, to net.Addr) error {
	now, echo := d.now(), int64(0)
	if offset := d.offset.Swap(0); offset != 0 {
		echo = now + offset
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	o := &d.out
	o.number++
	p := append(o.buffer[:0], 0)
	p = append(p, o.tag...)
	p = binary.BigEndian.AppendUint64(p, o.number)
	p = binary.BigEndian.AppendUint64(p, uint64(now))
	p = binary.BigEndian.AppendUint64(p, uint64(echo))
	p = append(p, message...)
	o.buffer = o.aead.Seal(p[:directHeader], o.nonce(o.number), p[directHeader:], p[:directHeader])
	_, err := d.write(o.buffer, to)
	return err
}

// open returns the message of a packet and the round trip time, or 0 if it is unknown. It returns ok=false if the
// packet is not from the peer, or not newer than the last one.
func (d *direct) open(packet []byte) (message []byte, roundTrip time.Duration, ok bool) {
	in := &d.in
	if len(packet) < directHeader || !isDirect(packet) || !bytes.Equal(packet[1:9], in.tag) {
		return nil, 0, false
	}
	header := packet[:directHeader]
	number := binary.BigEndian.Uint64(header[9:])
	plain, err := in.aead.Open(in.buffer[:0], in.nonce(number), packet[directHeader:], header)
	if err != nil || number <= in.number || len(plain) < directTimes {
		return nil, 0, false
	}
	in.number, in.buffer = number, plain
	now := d.now()
	d.received.Add(1)
	d.offset.Store(int64(binary.BigEndian.Uint64(plain)) - now)
	if echo := int64(binary.BigEndian.Uint64(plain[8:])); echo != 0 {
		d.proven.Store(now)
		roundTrip = time.Duration(max(1, now-echo))
	}
	return plain[directTimes:], roundTrip, true
}

// isDirect reports whether a packet is a direct packet, and not one of QUIC.
func isDirect(packet []byte) bool { return len(packet) > 0 && packet[0] == 0 }

// nonce returns the nonce of a packet. It is valid until the next call.
func (d *direction) nonce(number uint64) []byte {
	return binary.BigEndian.AppendUint64(d.nonceMemory[:4], number)
}

// readDirect delivers the direct packets that the socket does not deliver itself, until the Endpoint closes.
func (e *Endpoint) readDirect() {
	packet := make([]byte, 2048)
	for {
		n, _, err := e.transport.ReadNonQUICPacket(e.ctx, packet)
		if err != nil {
			return
		}
		e.deliverDirect(packet[:n])
	}
}

func (e *Endpoint) deliverDirect(packet []byte) {
	for _, l := range *e.links.Load() {
		if message, roundTrip, ok := l.direct.open(packet); ok {
			if roundTrip != 0 {
				l.roundTrip.measure(time.Now(), roundTrip)
			}
			l.deliverDatagram(message)
			return
		}
	}
}
