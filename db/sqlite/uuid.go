package sqlite

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"time"

	"modernc.org/libc"
)

// This file defines the functions for UUIDs (RFC 9562). Their names and types are those of SQLite's extension uuid, and
// of the extension sqlean that libSQL servers load. New values come from the connection's generator and clock, so all
// replicas compute the same ones.

type uuid [16]byte

const (
	uuidTextSize = 36
	// uuidTicks is the number of parts of a millisecond that a UUID of version 7 distinguishes.
	uuidTicks = 1 << 12
)

func (c *Conn) installUUIDs() error {
	random := func(tls *libc.TLS, ctx uintptr, _ int32, _ uintptr) {
		c.resultUUID(tls, ctx, c.generator.uuid4(), Text)
	}
	ordered := func(tls *libc.TLS, ctx uintptr, _ int32, _ uintptr) {
		c.resultUUID(tls, ctx, c.generator.uuid7(cmp.Or(c.generator.uuidTime, c.unixNano())), Text)
	}
	for _, f := range []struct {
		name        string
		args, flags int32
		call        functionCall
	}{
		{"uuid", 0, innocuous, random},
		{"uuid4", 0, innocuous, random},
		{"gen_random_uuid", 0, innocuous, random},
		{"uuid7", 0, innocuous, ordered},
		{"uuid_str", 1, deterministic, c.uuidConversion(Text)},
		{"uuid_blob", 1, deterministic, c.uuidConversion(Blob)},
	} {
		c.uuids = append(c.uuids, f.call)
		if err := c.createFunction(f.name, f.args, f.flags, 0, f.call); err != nil {
			return err
		}
	}
	return nil
}

// SetUUIDTime makes uuid7() use another time than the date functions. The value 0 returns it to their clock.
func (c *Conn) SetUUIDTime(unixNano int64) { c.generator.uuidTime = unixNano }

// NextUUIDTime returns the earliest time at which uuid7() exceeds all its values since the last seed, or 0 if there are
// none.
func (c *Conn) NextUUIDTime() (unixNano int64) {
	const millisecond = int64(time.Millisecond)
	tick := int64(c.generator.nextTick)
	return tick/uuidTicks*millisecond + (tick%uuidTicks*millisecond+uuidTicks-1)/uuidTicks
}

// unixNano returns the time of Options.Clock, or of the wall clock if the connection has none.
func (c *Conn) unixNano() int64 {
	if c.vfs.clock == nil {
		return time.Now().UnixNano()
	}
	return c.vfs.clock.UnixNano()
}

// uuidConversion returns the SQL function that converts a UUID to a type. Its result is NULL for any other value.
func (c *Conn) uuidConversion(to Type) functionCall {
	return func(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
		switch value := argument(argv, 0); Type(c.lib.ValueType(tls, value)) {
		case Blob:
			if int(c.lib.ValueBytes(tls, value)) != len(uuid{}) {
				return
			}
			if blob, _, ok := c.lib.bytesArgument(tls, ctx, argv, 0); ok {
				c.resultUUID(tls, ctx, uuid(blob), to)
			}
		case Text:
			text, _ := c.lib.textArgument(tls, ctx, argv, 0) // after a failure, the result is its error
			if u, ok := parseUUID(text); ok {
				c.resultUUID(tls, ctx, u, to)
			}
		}
	}
}

func (c *Conn) resultUUID(tls *libc.TLS, ctx uintptr, u uuid, t Type) {
	if t == Blob {
		c.lib.result(tls, ctx, len(u), Blob, func(to []byte) { copy(to, u[:]) })
		return
	}
	c.lib.result(tls, ctx, uuidTextSize, Text, u.format)
}

// uuid4 returns a UUID with 122 random bits.
func (g *generator) uuid4() uuid { return newUUID(4, g.next(), g.next()) }

// uuid7 returns a UUID with a time and 62 random bits. The 12 bits after the milliseconds contain their fraction
// (method 3 in section 6.2 of the RFC). The clock stands still during a write, so each value is at least one tick after
// the one before it.
func (g *generator) uuid7(unixNano int64) uuid {
	const millisecond = uint64(time.Millisecond)
	now := uint64(max(unixNano, 0))
	tick := max(now/millisecond*uuidTicks+now%millisecond*uuidTicks/millisecond, g.nextTick)
	g.nextTick = tick + 1
	return newUUID(7, tick/uuidTicks<<16|tick%uuidTicks, g.next())
}

// newUUID returns the UUID with two halves, in which it overwrites the bits of the version and the variant.
func newUUID(version byte, high, low uint64) (u uuid) {
	binary.BigEndian.PutUint64(u[:8], high)
	binary.BigEndian.PutUint64(u[8:], low)
	u[6], u[8] = version<<4|u[6]&0x0f, 0x80|u[8]&0x3f
	return u
}

// format writes the standard form, which has uuidTextSize bytes.
func (u uuid) format(to []byte) {
	to = hex.AppendEncode(to[:0], u[:4])
	for _, group := range [...][]byte{u[4:6], u[6:8], u[8:10], u[10:]} {
		to = hex.AppendEncode(append(to, '-'), group)
	}
}

// parseUUID accepts what SQLite's extension does: 16 pairs of hexadecimal digits in either case, each after an optional
// hyphen, with an optional brace at each end.
func parseUUID(text []byte) (u uuid, ok bool) {
	text = bytes.TrimSuffix(bytes.TrimPrefix(text, []byte("{")), []byte("}"))
	for i := range u {
		text = bytes.TrimPrefix(text, []byte("-"))
		if len(text) < 2 {
			return u, false
		}
		if _, err := hex.Decode(u[i:], text[:2]); err != nil {
			return u, false
		}
		text = text[2:]
	}
	return u, len(text) == 0
}
