package logqueue

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, out := io.Pipe()
		w := New(out)
		w.OnResume(func(lines uint64) { fmt.Fprintln(w, "dropped", lines) })
		var want strings.Builder
		began := time.Now()
		for i := range 1030 {
			fmt.Fprintf(w, "%1023d\n", i)
			if i < 1024 {
				fmt.Fprintf(&want, "%1023d\n", i)
			}
		}
		w.Flush()
		if took := time.Since(began); took != writeWait+flushWait {
			t.Errorf("the writes and the flush took %v", took)
		}
		go func() {
			w.Flush()
			out.Close()
		}()
		got, err := io.ReadAll(reader)
		if err != nil || string(got) != want.String()+"dropped 6\n" {
			t.Errorf("read %d bytes that end with %q: %v", len(got), got[max(0, len(got)-30):], err)
		}
	})
}

func TestClosedReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, out := io.Pipe()
		reader.Close()
		w := New(out)
		for range 3 {
			if _, err := fmt.Fprintln(w, "line"); err != nil {
				t.Error(err)
			}
		}
		if got := w.Warnings(); len(got) != 1 || !strings.Contains(got[0].Text, "lines, 3 since") {
			t.Errorf("the warnings are %v", got)
		}
		time.Sleep(warningTime)
		if got := w.Warnings(); got != nil {
			t.Errorf("the warnings remain: %v", got)
		}
	})
}
