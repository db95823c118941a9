package nodes_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits each wait of a test. It is much longer than any of them takes.
const patience = 20 * time.Second

// steadyElections is the election timeout of several voters in real time. A busy machine does not reach it.
const steadyElections = 2 * time.Second

// eventually repeats try until it succeeds.
func eventually(t testing.TB, what string, try func() error) {
	t.Helper()
	over := time.After(patience)
	for pause := 5 * time.Millisecond; ; pause = min(pause+pause/4, 100*time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		select {
		case <-time.After(pause):
		case <-over:
			t.Fatalf("%s: %v", what, err)
		}
	}
}

// lines collects the log of a node.
type lines struct {
	mu  sync.Mutex
	log bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(p)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Count(l.log.Bytes(), []byte(text))
}

// logger returns a logger that writes to l.
func (l *lines) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// documented returns the first column of a table of the manual, which has names in backquotes.
func documented(t *testing.T, page, header string) (names []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../docs", page))
	noError(t, err)
	_, table, _ := strings.Cut(string(text), "\n| "+header+" |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, row := range regexp.MustCompile("\n\\| `([^`]+)` \\|").FindAllStringSubmatch(table, -1) {
		names = append(names, row[1])
	}
	if names == nil {
		t.Fatalf("%s has no table that begins with the column %s", page, header)
	}
	return names
}

// long leaves a test to make long.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too long for -short")
	}
}
