package regex

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/ucd"
)

func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // for pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// The runtime measures no more memory than the estimate of a pattern.
func TestPatternBytes(t *testing.T) {
	for _, source := range []string{
		`^[\pL\pN ]{1,491}$`, `^\pL+$`, `^\w{1,400}$`, `^(a|bc|\d+)*x$`, `^.{0,400}$`, `(?i)^é{1,300}$`,
		strings.Repeat(`\pL`, 20), strings.Repeat(`(a)b?`, 400), strings.Repeat(`\W`, 1900),
	} {
		New(source, ucd.Unicode15) // loads the tables
		var copies [16]*Pattern
		before := liveBytes()
		for i := range copies {
			copies[i] = New(source, ucd.Unicode15)
		}
		if got, p := (liveBytes()-before)/int64(len(copies)), copies[0]; p.Err != nil || got > p.Bytes {
			t.Errorf("%.30s takes %d bytes instead of %d (%v)", source, got, p.Bytes, p.Err)
		}
		runtime.KeepAlive(&copies)
	}
}

func TestCacheIsBounded(t *testing.T) {
	before := liveBytes()
	for i := range 300 {
		source := fmt.Sprint("a{1,900}", i)
		p := New(source, ucd.Unicode15)
		if p.Err != nil || Cached([]byte(source), ucd.Unicode15) == nil ||
			Cached([]byte(source), ucd.Unicode15AllScripts) != nil {
			t.Fatalf("%s is not cached for exactly its edition (%v)", source, p.Err)
		}
	}
	if grown := liveBytes() - before; grown > cacheBytes {
		t.Errorf("the cache takes %d bytes", grown)
	}
}
