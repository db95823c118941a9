package cli

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// world is an Environment with fake streams, variables, signals and a fake cluster.
type world struct {
	Environment
	out, err  syncBuffer
	variables map[string]string
	signals   map[os.Signal]chan os.Signal
	exits     chan int
	cluster   *fakeCluster
	target    target // of the last connect
}

// syncBuffer can be written and read by different goroutines.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

func newWorld(args ...string) *world {
	w := &world{variables: map[string]string{"RSQLD_CRED": "admin.pem"}, exits: make(chan int, 4), cluster: &fakeCluster{}}
	w.signals = map[os.Signal]chan os.Signal{}
	w.Environment = Environment{
		Args: args, Stdin: strings.NewReader(""), Stdout: &w.out, Stderr: &w.err,
		Width:     func() int { return 0 },
		LookupEnv: func(name string) (string, bool) { value, ok := w.variables[name]; return value, ok },
		Exit:      func(code int) { w.exits <- code },
		listen:    func(string, string) (net.Listener, error) { return &silentListener{closed: make(chan struct{})}, nil },
		connect: func(t target) (cluster, error) {
			w.target = t
			if _, err := t.findCredential(); err != nil {
				return nil, err
			}
			return w.cluster, nil
		},
	}
	w.Notify = func(signals ...os.Signal) (<-chan os.Signal, func()) {
		arrived := w.signal(signals[0])
		for _, s := range signals {
			w.signals[s] = arrived
		}
		return arrived, func() {}
	}
	return w
}

// silentListener is a listener without clients.
type silentListener struct {
	closing sync.Once
	closed  chan struct{}
}

func (l *silentListener) Accept() (net.Conn, error) { <-l.closed; return nil, net.ErrClosed }
func (l *silentListener) Close() error              { l.closing.Do(func() { close(l.closed) }); return nil }
func (l *silentListener) Addr() net.Addr            { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4001} }

// signal returns the channel on which a signal arrives.
func (w *world) signal(s os.Signal) chan os.Signal {
	if w.signals[s] == nil {
		w.signals[s] = make(chan os.Signal, 4)
	}
	return w.signals[s]
}

func (w *world) run() int { return Main(w.Environment) }

// background runs the command in a synctest bubble and returns when it is blocked. The channel receives the exit code.
func (w *world) background() <-chan int {
	code := make(chan int, 1)
	go func() { code <- w.run() }()
	synctest.Wait()
	return code
}

// output runs the command, compares the exit code, and returns stdout followed by stderr.
func (w *world) output(t *testing.T, want int) string {
	t.Helper()
	if code := w.run(); code != want {
		t.Errorf("%q exits with %d, want %d: %s", w.Args, code, want, w.err.String())
	}
	return w.out.String() + w.err.String()
}

// expect runs the command and compares the exit code and the whole stdout; stderr must contain says.
func (w *world) expect(t *testing.T, code int, stdout, says string) {
	t.Helper()
	got := w.run()
	if got != code || w.out.String() != stdout || !strings.Contains(w.err.String(), says) || says == "" && w.err.String() != "" {
		t.Errorf("%q exits with %d\nstdout %q\nstderr %q\nwant %d, %q, %q", w.Args, got, w.out.String(), w.err.String(), code, stdout, says)
	}
}

// mustContain reports each part that a text lacks.
func mustContain(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%q is not in\n%s", part, got)
		}
	}
}

// writeFile creates a file in a directory and returns its path.
func writeFile(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// fakeCluster opens fakeClients.
type fakeCluster struct {
	mu      sync.Mutex
	refuse  error
	open    int
	seen    []driver.Request
	control []string
	pings   int
	// answer returns the rows of a request, or nil for none.
	answer func(ctx context.Context, request driver.Request) ([][]any, error)
	// refuseControl is the error of all control commands, or nil.
	refuseControl error
	// rows contains the answers to control commands. Without an answer the result is the request.
	rows map[string][][]any
	// transaction is the state of the transaction in all sessions.
	transaction driver.TxState
}

func (c *fakeCluster) Open(context.Context, string) (repl.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refuse != nil {
		return nil, c.refuse
	}
	c.open++
	return &fakeClient{c}, nil
}

func (c *fakeCluster) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != 0 {
		return errors.New("sessions are still open")
	}
	return nil
}

type fakeClient struct{ cluster *fakeCluster }

func (f *fakeClient) Execute(ctx context.Context, request driver.Request) (repl.Results, error) {
	f.cluster.mu.Lock()
	f.cluster.seen = append(f.cluster.seen, request)
	f.cluster.mu.Unlock()
	if f.cluster.answer != nil {
		rows, err := f.cluster.answer(ctx, request)
		return &fakeResults{rows: rows}, err
	}
	if strings.Contains(request.SQL, "bad") {
		return nil, &driver.Error{Class: driver.ClassSQL, Message: "bad things happen", Offset: -1}
	}
	return &fakeResults{rows: [][]any{{request.SQL}}}, nil
}

func (f *fakeClient) Control(ctx context.Context, verb string, args ...string) (repl.Results, error) {
	words := strings.Join(append([]string{verb}, args...), " ")
	f.cluster.control = append(f.cluster.control, words)
	if f.cluster.refuseControl != nil {
		return nil, f.cluster.refuseControl
	}
	if verb == "health" {
		return nil, &driver.Error{Class: driver.ClassNoQuorum, Message: "no quorum", Offset: -1}
	}
	if verb == "user" && (args[0] == "add" || args[0] == "token") {
		return &fakeResults{columns: []driver.Column{{Name: "token"}}, rows: [][]any{{words}}}, nil
	}
	if rows, known := f.cluster.rows[verb]; known {
		return &fakeResults{columns: fakeColumns[verb], rows: rows}, nil
	}
	if columns, known := fakeColumns[verb]; known {
		return &fakeResults{columns: columns}, nil
	}
	return &fakeResults{rows: [][]any{{words}}}, nil
}

// fakeColumns contains the columns of the verbs whose answers are read by name.
var fakeColumns = map[string][]driver.Column{
	"status":   {{Name: "key"}, {Name: "value"}},
	"may_stop": {{Name: "node"}, {Name: "refusal"}},
	"survey":   {{Name: "survey"}},

	"databases":     {{Name: "name"}, {Name: "id"}, {Name: "bytes"}},
	"incident_list": {{Name: "incident"}},
	"acknowledge":   {{Name: "incident"}},
}

func (f *fakeClient) Ping(context.Context) error {
	f.cluster.pings++
	return errors.New("no node is left")
}

func (f *fakeClient) Transaction() driver.TxState { return f.cluster.transaction }

func (f *fakeClient) Node() uint64     { return 1 }
func (f *fakeClient) NodeName() string { return "n1" }
func (f *fakeClient) Address() string  { return "127.0.0.1:4001" }
func (f *fakeClient) Product() string  { return "" }
func (f *fakeClient) Leads() bool      { return true }

func (f *fakeClient) Close() error {
	f.cluster.mu.Lock()
	defer f.cluster.mu.Unlock()
	f.cluster.open--
	return nil
}

// fakeResults contains one result with one column.
type fakeResults struct {
	columns []driver.Column // default: x
	rows    [][]any
	started bool
	row     []any
}

func (r *fakeResults) NextResult() bool { first := !r.started; r.started = true; return first }
func (r *fakeResults) Columns() []driver.Column {
	if r.columns != nil {
		return r.columns
	}
	return []driver.Column{{Name: "x"}}
}
func (r *fakeResults) Row() []any        { return r.row }
func (r *fakeResults) Done() driver.Done { return driver.Done{} }
func (r *fakeResults) Err() error        { return nil }
func (r *fakeResults) Close() error      { return nil }
func (r *fakeResults) Next() bool {
	if len(r.rows) == 0 {
		return false
	}
	r.row, r.rows = r.rows[0], r.rows[1:]
	return true
}
