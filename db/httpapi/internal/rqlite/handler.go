package rqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/stateless"
	"github.com/rsqld/rsqld/db/internal/command"
)

// apiVersion is the version of rqlite whose API this package implements. Clients read it from headers and /status.
const apiVersion = "10"

// MaxBody is the maximum size in bytes of a request with statements, and of SQL text for /db/load. A SQLite file for
// /db/load may be larger.
const MaxBody = 32 << 20

// Options are the options of New.
type Options struct {
	// Session returns a session for the user of a request, and a function that returns it to the pool, which must reset its
	// settings. With reuse=false the function closes the session, because a transaction is open.
	Session func(r *http.Request) (conn *driver.Conn, release func(reuse bool), err error)
	// HTTPAddress returns the base URL of the HTTP server of another member. If it is nil, each node is taken to serve HTTP at the
	// port of its address.
	HTTPAddress func(ctx context.Context, node uint64) (string, error)
	// Selection reports whether a request selects its database by other means than its credential, and whether its host name does.
	// The address of another node would lose this selection. The default reports none.
	Selection func(r *http.Request) (selected, byHost bool)
	// Hold takes memory for a decoded body as for a text of a size in bytes, until the request ends. The default takes none.
	Hold func(r *http.Request, size int) error
	// MaxStatements is the maximum number of elements in the array of a body. The default is the highest that a node permits.
	MaxStatements int
	Logger        *slog.Logger
	// IsProxy makes an outage the error of a statement. A node answers 503, so that its client tries another one.
	IsProxy bool
	// TempDir is the directory for a file that is being restored or downloaded. The default is that of the system.
	TempDir string
}

// New returns the handler of the rqlite API.
func New(o Options) http.Handler {
	o.MaxStatements = cmp.Or(o.MaxStatements, command.MaxStatements)
	if o.Hold == nil {
		o.Hold = func(*http.Request, int) error { return nil }
	}
	if o.Selection == nil {
		o.Selection = func(*http.Request) (bool, bool) { return false, false }
	}
	return &handler{Options: o, started: time.Now()}
}

type handler struct {
	Options
	started time.Time
	losses  legacyLosses
	// spools counts the downloads that have a temporary file.
	spools atomic.Int32
}

// endpoint is a path of the API.
type endpoint struct {
	methods []string
	serve   func(*call) error
}

var endpoints = map[string]endpoint{
	"/db/execute": {[]string{http.MethodPost}, func(c *call) error { return c.run(kindExecute) }},
	"/db/query":   {[]string{http.MethodGet, http.MethodPost}, func(c *call) error { return c.run(kindQuery) }},
	"/db/request": {[]string{http.MethodPost}, func(c *call) error { return c.run(kindRequest) }},
	"/db/backup":  {[]string{http.MethodGet}, (*call).backup},
	"/db/load":    {[]string{http.MethodPost}, (*call).load},
	"/status":     {[]string{http.MethodGet}, (*call).status},
	"/nodes":      {[]string{http.MethodGet}, (*call).nodes},
	"/leader":     {[]string{http.MethodGet}, (*call).leader},
}

// call is a request with its session.
type call struct {
	parameters
	*handler
	http.ResponseWriter
	request *http.Request
	ctx     context.Context
	conn    *driver.Conn
	begun   time.Time
	held    int // the size for Hold
}

// httpError is an error with its HTTP status.
type httpError struct {
	status int
	text   string
}

func (e *httpError) Error() string { return e.text }

func badRequest(err error) error { return &httpError{http.StatusBadRequest, err.Error()} }

// ServeHTTP implements [http.Handler].
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Rqlite-Version", apiVersion)
	e, known := endpoints[strings.TrimSuffix(r.URL.Path, "/")]
	switch {
	case !known:
		w.WriteHeader(http.StatusNotFound)
		return
	case r.Method == http.MethodOptions:
		w.Header().Set("Allow", strings.Join(append(e.methods, http.MethodOptions), ", "))
		return
	case !slices.Contains(e.methods, r.Method):
		w.Header().Set("Allow", strings.Join(append(e.methods, http.MethodOptions), ", "))
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	if err := h.serve(e, w, r); err != nil {
		h.refuse(w, err)
	}
}

// serve opens a session and serves the request. An error means that no part of the response was written.
func (h *handler) serve(e endpoint, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r.URL.RawQuery)
	if err != nil {
		return badRequest(err)
	}
	conn, release, err := h.Session(r)
	if err != nil {
		return err
	}
	c := &call{parameters: p, handler: h, ResponseWriter: w, request: r, ctx: r.Context(), conn: conn, begun: time.Now()}
	defer func() { release(conn.Transaction() == driver.TxNone) }()
	if p.timeout > 0 {
		var cancel context.CancelFunc
		c.ctx, cancel = context.WithTimeout(c.ctx, p.timeout)
		defer cancel()
	}
	if p.redirect {
		if moved, err := c.redirectToLeader(); moved || err != nil {
			return err
		}
	}
	w.Header().Set("X-Rqlite-Served-By", c.boundAddress())
	return e.serve(c)
}

// refusals contains the status for each class of errors by which the node refuses a request.
var refusals = map[driver.Class]int{
	driver.ClassDenied:   http.StatusForbidden,
	driver.ClassTooLarge: http.StatusRequestEntityTooLarge,
	driver.ClassDiskFull: http.StatusInsufficientStorage,
}

// refusalStatus returns the status for an error that is due to a right, a limit or a lost pragma, and otherwise 0.
func refusalStatus(err error) int {
	switch refused, is := errors.AsType[*driver.Error](err); {
	case is:
		return refusals[refused.Class]
	case errors.Is(err, errManyStatements):
		return http.StatusRequestEntityTooLarge
	case errors.Is(err, stateless.ErrNotKept):
		return http.StatusBadRequest
	}
	return 0
}

// refuse writes an error as plain text.
func (h *handler) refuse(w http.ResponseWriter, err error) {
	status, text := http.StatusInternalServerError, err.Error()
	var own *httpError
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &own):
		status = own.status
	case errors.As(err, &tooLarge):
		status, text = http.StatusRequestEntityTooLarge, fmt.Sprintf(
			"the body is larger than %d MiB (limit http_body): send several requests, or use `rsqld restore` or `rsqld sql -f FILE`, which have no limit", tooLarge.Limit>>20)
	case isUnavailable(err):
		status = http.StatusServiceUnavailable
		if errors.Is(err, driver.ErrNoQuorum) || errors.Is(err, driver.ErrUnreachable) {
			text = "leader not found: " + text
		}
	case refusalStatus(err) != 0:
		status = refusalStatus(err)
	case lacksDatabase(err):
		status = http.StatusNotFound
	}
	w.Header().Del("X-Rqlite-Served-By")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text) // it fails if the client has gone
}

// isUnavailable reports whether nothing of a request was executed, and another node or a later attempt may succeed.
func isUnavailable(err error) bool {
	refused, is := errors.AsType[*driver.Error](err)
	if !is {
		return errors.Is(err, driver.ErrUnreachable)
	}
	switch refused.Class {
	case driver.ClassNoQuorum, driver.ClassBusy, driver.ClassShuttingDown:
		return refused.Retry == driver.RetrySame
	}
	return false
}

// lacksDatabase reports whether nothing of a request was executed because its database was dropped.
func lacksDatabase(err error) bool {
	refused, is := errors.AsType[*driver.Error](err)
	return is && refused.Class == driver.ClassNoDatabase
}
