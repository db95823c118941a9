package regex

import (
	"regexp"
	"strings"
	"sync"

	"github.com/rsqld/rsqld/db/internal/ucd"
)

const (
	// cacheBytes bounds the cache. It is a part of what package memory reserves for the program.
	cacheBytes = 8 << 20
	// MaxCachedBytes is the size of the largest pattern in the cache.
	MaxCachedBytes = cacheBytes / 4
	// classBytes estimates the memory for compiling one class such as \pL.
	classBytes = 96 << 10
)

// Pattern is the result of Compile. It does not change, and is safe for concurrent use.
type Pattern struct {
	*regexp.Regexp
	Source string
	// Size is the number of its elements.
	Size int
	Err  error
	// Bytes is an upper estimate of its memory.
	Bytes int64
}

type cacheKey struct {
	source  string
	edition ucd.Edition
}

// cache contains the compiled patterns of the process.
var cache = struct {
	sync.RWMutex
	patterns map[cacheKey]*Pattern
	bytes    int64
}{patterns: make(map[cacheKey]*Pattern)}

// Cached returns a pattern from the cache, or nil.
func Cached(source []byte, edition ucd.Edition) *Pattern {
	cache.RLock()
	defer cache.RUnlock()
	return cache.patterns[cacheKey{string(source), edition}]
}

// CompileBytes estimates the memory that New needs. Only Unicode classes make it large.
func CompileBytes(source string) int64 {
	if len(source) > MaxBytes {
		return 0
	}
	return classBytes * int64(strings.Count(source, `\p`)+strings.Count(source, `\P`))
}

// New compiles a pattern, and adds it to the cache unless it is too large.
func New(source string, edition ucd.Edition) *Pattern {
	p := &Pattern{Source: source, Bytes: int64(1024 + 2*len(source))}
	p.Regexp, p.Size, p.Err = Compile(source, edition)
	if p.Err == nil {
		p.Bytes += compiledBytes(p.Size, len(p.String()))
	} else {
		p.Bytes += int64(len(p.Err.Error()))
	}
	cache.Lock()
	defer cache.Unlock()
	key := cacheKey{source, edition}
	if p.Bytes > MaxCachedBytes || cache.patterns[key] != nil {
		return p
	}
	// Random victims keep a part of a cycle of patterns that is larger than the cache.
	for key, victim := range cache.patterns {
		if cache.bytes+p.Bytes <= cacheBytes {
			break
		}
		delete(cache.patterns, key)
		cache.bytes -= victim.Bytes
	}
	cache.patterns[key], cache.bytes = p, cache.bytes+p.Bytes
	return p
}

// compiledBytes estimates the memory of an expression with so many elements and bytes of text.
func compiledBytes(size, length int) int64 {
	return int64(320*size + 6*length + 24*min(size*length, maxOnePass))
}
