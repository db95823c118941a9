package process

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// TestInstruments checks the functions with which drills and figures observe a process, because these would pass with zeros.
func TestInstruments(t *testing.T) {
	t.Parallel()
	p := New(t, "n1").LimitDescriptors(256).Start()
	if names := CreateDatabases(t, p.Config(), 2); !slices.Equal(names, []string{"default", "db1"}) {
		t.Errorf("the databases are %v", names)
	}
	p.In("db1").EventuallyValue(0, "select count(*) from sqlite_schema")
	ctx, stop := context.WithCancel(t.Context())
	times, ended, before := new(Latencies), make(chan error), CPU(t, p)
	go func() { ended <- PacedWriter(ctx, p, times) }()
	p.EventuallyValue(7, "pragma user_version")
	harness.Eventually(t, "processor time", func(context.Context) error {
		if now := CPU(t, p); now <= before {
			return fmt.Errorf("it is %v after %v", now, before)
		}
		return nil
	})
	stop()
	if err := <-ended; err == nil {
		t.Error("the writer has ended without its error")
	}
	sorted := times.Drain()
	if Quantile(sorted, 0) != slices.Min(sorted) || Quantile(sorted, 1) != slices.Max(sorted) || times.Drain() != nil {
		t.Errorf("the latencies are %v", sorted)
	}
	if term, kib := TermOf(t, p), Memory(t, p, "RssAnon"); term != 2 || kib < 1000 {
		t.Errorf("term %d, and %d KiB", term, kib)
	}
}
