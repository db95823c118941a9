package tabular

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
)

// places returns a file with some thousands of rows, which needs the memory of one thousand.
func places(format Format, thousands int) (source Source, size int64) {
	header, row := "name,lat,lng,country,admin\n", "Sant Julià %d,42.%05d,1.%05d,AD,%02d\n"
	if format == JSON {
		header, row = "", `{"name":"Sant Julià %d","lat":42.%05d,"lng":1.%05d,"country":"AD","admin":"%02d"}`+"\n"
	}
	var block []byte
	for i := range 1000 {
		block = fmt.Appendf(block, row, i, i*37, i*91, i%37)
	}
	return func() io.Reader {
		readers := []io.Reader{strings.NewReader(header)}
		for range thousands {
			readers = append(readers, bytes.NewReader(block))
		}
		return io.MultiReader(readers...)
	}, int64(len(header) + thousands*len(block))
}

// gauge counts the bytes that are read, and samples the live memory.
type gauge struct {
	io.Reader
	read, peak *int64
	every      int64
}

func (g gauge) Read(p []byte) (int, error) {
	n, err := g.Reader.Read(p)
	before := *g.read
	if *g.read += int64(n); before/g.every != *g.read/g.every {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		*g.peak = max(*g.peak, int64(stats.HeapAlloc))
	}
	return n, err
}

// TestGrowth proves that a file is read twice besides its beginning, and that ten times the rows need no more memory.
func TestGrowth(t *testing.T) {
	for _, format := range []Format{Separated, JSON} {
		var peaks []int64
		for _, thousands := range []int{10, 100} {
			var read, peak int64
			source, size := places(format, thousands)
			drain(t, func() io.Reader { return gauge{source(), &read, &peak, size / 4} }, thousands)
			if read > 2*size+2*sampleSize {
				t.Errorf("%d bytes were read of a file with %d", read, size)
			}
			peaks = append(peaks, peak)
		}
		if peaks[1] > peaks[0]+2*sampleSize {
			t.Errorf("ten times the rows need %d bytes instead of %d", peaks[1], peaks[0])
		}
	}
}

func drain(t testing.TB, source Source, thousands int) {
	plan, err := Scan(source, Options{})
	if err != nil {
		t.Fatal(err)
	}
	rows := 0
	for _, err = range plan.Rows(source) {
		rows++
	}
	if err != nil || rows != thousands*1000 {
		t.Fatalf("%d rows, %v", rows, err)
	}
}

// BenchmarkGrowth measures the scan and the rows of a file, and of one with ten times its size.
func BenchmarkGrowth(b *testing.B) {
	for name, format := range map[string]Format{"csv": Separated, "json": JSON} {
		for _, thousands := range []int{170, 1700} {
			b.Run(fmt.Sprintf("%s/%d000", name, thousands), func(b *testing.B) {
				source, size := places(format, thousands)
				b.SetBytes(size)
				for b.Loop() {
					drain(b, source, thousands)
				}
			})
		}
	}
}
