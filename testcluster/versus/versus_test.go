package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

func TestChooseRows(t *testing.T) {
	rows, err := chooseRows([]string{"tpcb", "read:3:2ms", "read:2:linearizable", "create:8:concurrent:1ms"})
	want := []row{{"tpcb", 1, "", 0}, {"tpcb", 64, "", 0}, {"tpcb", 64, "concurrent", 0},
		{"read", 3, "", 2 * time.Millisecond}, {"read", 2, "linearizable", 0},
		{"create", 8, "concurrent", time.Millisecond}}
	if err != nil || !slices.Equal(rows, want) {
		t.Errorf("got %v, %v, want %v", rows, err, want)
	}
	if rows, err = chooseRows(nil); err != nil || fmt.Sprint(rows) != fmt.Sprint(standardRows) {
		t.Errorf("the standard rows are %v, %v", rows, err)
	}
	for _, name := range workloadNames() {
		if rows, err := chooseRows([]string{name}); err != nil || len(rows) == 0 {
			t.Errorf("%s has the standard rows %v, %v", name, rows, err)
		}
	}
	for text, want := range map[string]string{
		"":                      "the workloads are bulk, claim, create",
		"inserts:1":             "the workloads are",
		"insert:":               "clients",
		"insert:0":              "clients",
		"insert:257":            "clients",
		"insert:1:-1ms":         "round trip",
		"insert:1:exclusive":    "round trip",
		"tpcc:1:concurrent":     "-variants",
		"tpcb:1:1ms:concurrent": "round trip",
	} {
		if _, err := parseRow(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzRow(f *testing.F) {
	f.Add("tpcb:64:concurrent:1.5ms")
	f.Add("read:+1:0")
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := parseRow(text); err == nil {
			if again, err := parseRow(r.String()); err != nil || again != r {
				t.Errorf("%q is %v, and that is %v, %v", text, r, again, err)
			}
		}
	})
}

func TestAlternate(t *testing.T) {
	var order []int
	samples, err := alternate(3, 2, func(side int) (sample, error) {
		order = append(order, side)
		return sample{operations: len(order)}, nil
	})
	if err != nil || !slices.Equal(order, []int{0, 1, 1, 0, 0, 1}) {
		t.Errorf("the order is %v, %v", order, err)
	}
	if want := []sample{{operations: 2}, {operations: 3}, {operations: 6}}; !slices.Equal(samples[1], want) {
		t.Errorf("the second side has %#v", samples[1])
	}
}

func TestTable(t *testing.T) {
	of := func(counts ...int) (samples []sample) {
		for _, count := range counts {
			samples = append(samples, sample{operations: count, elapsed: 2 * time.Second,
				p50: time.Millisecond, p99: time.Second, used: usage{time.Second, time.Second / 2, time.Second / 4}})
		}
		return samples
	}
	plain := table{names: [2]string{"rsqld", "PostgreSQL 18"}}
	got := plain.header() + plain.line(row{"tpcb", 64, "concurrent", time.Millisecond},
		[2][]sample{of(9e6, 10, 3e6, 2e6), of(1000, 2e6, 2e6, 2e6)})
	want := "| workload | clients | rsqld, per second | PostgreSQL 18, per second | ratio |" +
		" median, ms | 99th percentile, ms |\n|---|---|---|---|---|---|---|\n" +
		"| `tpcb` with `txlock=concurrent`, 1ms to the clients | 64 | 1,250,000 (5.0–4,500,000) | 1,000,000 (500–1,000,000) |" +
		" 1.25 | 1.000 / 1.000 | 1000.000 / 1000.000 |\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	paired := table{names: [2]string{"a", "b"}, costs: true}
	got = paired.header() + paired.line(row{workload: "read", clients: 1}, [2][]sample{of(9000, 1000, 500), of(4000)})
	want = "| workload | clients | a, per second | b, per second | ratio | median, ms | 99th percentile, ms |" +
		" leader, µs (a / b) | a follower, µs (a / b) | client, µs (a / b) |\n" +
		"|---|---|---|---|---|---|---|---|---|---|\n" +
		"| `read` by key | 1 | 500 (250–4,500) | 2,000 (2,000–2,000) | 0.25 | 1.000 / 1.000 | 1000.000 / 1000.000 |" +
		" 1000.0 / 250.0 | 500.0 / 125.0 | 250.0 / 62.5 |\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	paired.line(row{workload: "read", clients: 2}, [2][]sample{of(1600), of(100)})
	if got := paired.footer(); got != "\nThe geometric mean of the ratios is 2.00, and the lowest is 0.25.\n" {
		t.Errorf("0.25 and 16 give %q", got)
	}
}

func TestLoadRepeatsOnlyConflicts(t *testing.T) {
	broken := errors.New("broken")
	for _, c := range []struct {
		failures []error
		calls    int
		want     error
	}{
		{[]error{driver.ErrBusy, driver.ErrBusy}, 3, nil},
		{[]error{driver.ErrBusy, broken}, 2, broken},
		{slices.Repeat([]error{driver.ErrBusy}, 20), 11, driver.ErrBusy},
	} {
		calls := 0
		s, err := load(func(int, *rand.Rand) error {
			if calls++; calls <= len(c.failures) {
				return c.failures[calls-1]
			}
			return nil
		}, 1, 0)
		if !errors.Is(err, c.want) || calls != c.calls || s.operations != 1 || s.repeated != c.calls-1 {
			t.Errorf("%v: %d calls, %#v, %v", c.failures, calls, s, err)
		}
	}
}

func TestHostLeavesNothing(t *testing.T) {
	h, err := newHost()
	if err != nil {
		t.Fatal(err)
	}
	running, err := h.serve("running", nil, "sleep", "60")
	if err != nil {
		t.Error(err)
	}
	if _, err := h.serve("failing", nil, "sh", "-c", "echo no room; exit 3"); err != nil {
		t.Error(err)
	}
	if err := h.await("a server", func() error { return os.ErrNotExist }); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("waiting ends with %v", err)
	}
	if got, want := fmt.Sprint(h.failure()), "failing has ended (exit status 3):\n\tno room"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := h.close(); err != nil || running.State() == nil {
		t.Errorf("the server was not stopped: %v", err)
	}
	if _, err := os.Stat(h.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory remains: %v", err)
	}
	if _, err := h.run(nil, "true"); err == nil {
		t.Error("a closed host starts a process")
	}
}
