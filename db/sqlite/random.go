package sqlite

import (
	cryptorand "crypto/rand"
	"encoding/binary"
	"math"
	"math/rand/v2"

	"modernc.org/libc"
)

// random() and randomblob() use a generator of the connection instead of SQLite's, which is shared by the whole process
// and cannot be seeded safely.

// generator is the source of a connection's random numbers. It is set for every entry, and few entries use it, so it
// computes nothing before its first number.
type generator struct {
	mode generatorMode
	// seed is also the state of splitmix64.
	seed   uint64
	key    [2]uint64
	chacha rand.ChaCha8
	// nextTick is the earliest time of the next uuid7. A seed resets it, so that no entry depends on an earlier one.
	nextTick uint64
	// uuidTime replaces the clock for uuid7, unless it is 0.
	uuidTime int64
	// random and randomblob are the SQL functions, whose addresses SQLite has.
	random, randomblob functionCall
}

type generatorMode uint8

const (
	unseeded    generatorMode = iota // ChaCha8 will get its seed from the operating system
	keyed                            // it will get key and seed
	started                          // it has its seed
	predictable                      // splitmix64
)

// installRandom replaces the two functions.
func (c *Conn) installRandom() error {
	g := &c.generator
	g.random, g.randomblob = c.randomFunction, c.randomblobFunction
	if err := c.createFunction("random", 0, innocuous, 0, g.random); err != nil {
		return err
	}
	return c.createFunction("randomblob", 1, innocuous, 0, g.randomblob)
}

// SeedChaCha8 makes random() and randomblob() return the numbers of [rand.ChaCha8]. Its 32 bytes of seed are the two
// words of key, seed and a zero, in little-endian order. The numbers are unpredictable while the key is secret. A new
// connection takes all 32 bytes from crypto/rand.
func (c *Conn) SeedChaCha8(key [2]uint64, seed uint64) {
	c.generator.mode, c.generator.key, c.generator.seed, c.generator.nextTick = keyed, key, seed, 0
}

// SeedRandom makes random() and randomblob() return the numbers of splitmix64, as the execution versions up to 4
// require. Each of them reveals all others.
func (c *Conn) SeedRandom(seed uint64) {
	c.generator.mode, c.generator.seed, c.generator.nextTick = predictable, seed, 0
}

func (g *generator) next() uint64 {
	if g.mode == predictable {
		return splitmix64(&g.seed)
	}
	if g.mode != started {
		g.start()
	}
	return g.chacha.Uint64()
}

func (g *generator) start() {
	var seed [32]byte
	if g.mode == unseeded {
		_, _ = cryptorand.Read(seed[:]) // it never fails
	} else {
		for i, word := range [...]uint64{g.key[0], g.key[1], g.seed} {
			binary.LittleEndian.PutUint64(seed[8*i:], word)
		}
	}
	g.chacha.Seed(seed)
	g.mode = started
}

// splitmix64 returns the next number of the generator (Steele, Lea, Flood: Fast Splittable Pseudorandom Number
// Generators, OOPSLA 2014). Its period is 2^64 for every seed.
func splitmix64(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	z := *state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// randomInt64 converts u to a result of random(). It never returns the smallest integer because abs() fails for it.
func randomInt64(u uint64) int64 {
	if i := int64(u); i != math.MinInt64 {
		return i
	}
	return 0
}

func (c *Conn) randomFunction(tls *libc.TLS, ctx uintptr, _ int32, _ uintptr) {
	c.lib.ResultInt64(tls, ctx, randomInt64(c.generator.next()))
}

// randomblobFunction implements randomblob(n). The blob has at least one byte and consists of numbers of the generator
// in little-endian order.
func (c *Conn) randomblobFunction(tls *libc.TLS, ctx uintptr, _ int32, argv uintptr) {
	l := c.lib
	n := max(1, l.ValueInt64(tls, *at[uintptr](argv)))
	limit := l.Limit(tls, l.ContextDBHandle(tls, ctx), int32(LimitLength), -1)
	if n > int64(limit) {
		l.ResultErrorTooBig(tls, ctx)
		return
	}
	p := l.Malloc64(tls, uint64(n))
	if p == 0 {
		l.ResultErrorNoMem(tls, ctx)
		return
	}
	c.generator.fill(view(p, int(n)))
	l.ResultBlob64(tls, ctx, p, uint64(n), l.destructor)
}

func (g *generator) fill(b []byte) {
	for len(b) >= 8 {
		binary.LittleEndian.PutUint64(b, g.next())
		b = b[8:]
	}
	if len(b) > 0 {
		var word [8]byte
		binary.LittleEndian.PutUint64(word[:], g.next())
		copy(b, word[:])
	}
}
