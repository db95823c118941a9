package hrana

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// maxKey is the maximum length of an Idempotency-Key in bytes. Each write of a request gets a key that is a bit longer.
const maxKey = driver.MaxKey - 64

// Headers of rsqld.
const (
	keyHeader     = "Idempotency-Key"
	indexHeader   = "X-Rsqld-Index"
	levelHeader   = "X-Rsqld-Level"
	forwardHeader = "X-Rsqld-Forwarded"
)

// Options connect the handler with a node and its HTTP server.
type Options struct {
	// Session returns a session for the user of a request, and a function that returns it. The function closes the
	// session if reuse is false.
	Session func(r *http.Request) (conn *driver.Conn, release func(reuse bool), err error)
	// User returns the name of the authenticated user of a request. A stream belongs to the user who has opened it.
	User func(r *http.Request) string
	// Database returns the name of the database of a request. A stream refuses requests for another one than its first. The default
	// suits a server with one database.
	Database func(r *http.Request) string
	// Refresh, if not nil, gives the node a moment to learn of databases that were dropped.
	Refresh func(context.Context)
	// Applied, if not nil, returns the index of the last entry that the node has applied.
	Applied func() uint64
	// Hold takes memory for the decoded body and the response of a request, which have grown to a size in bytes, until the
	// request ends. The default takes none.
	Hold func(r *http.Request, size int) error
	// NoteLock, if not nil, precedes Hold if other writers may wait for the transaction of the request.
	NoteLock func(r *http.Request)
	// Node is the id of this node.
	Node uint64
	// Peer returns the base URL of the HTTP server of another member and the transport for requests to it. The URL is nil if
	// it is not known. The handler forwards requests to it, with the credentials of the client. A proxy has no Peer.
	Peer func(ctx context.Context, node uint64) (*url.URL, http.RoundTripper)
	// StreamIdle is how long a stream waits for the next request. Then it ends, and its transaction is rolled back. The
	// default is DefaultStreamIdle, and up to an hour for a stream with a transaction.
	StreamIdle time.Duration
	// ProxyMemory is positive in a proxy, whose sessions repeat lost transactions and may have no node. It is the size
	// in bytes of the stored texts of all streams, and also of the requests that they keep for a repetition.
	ProxyMemory int
	Logger      *slog.Logger
}

type handler struct {
	Options
	streams *streams
	stored  storedSizes
}

// New returns a handler for the paths of the protocol. It answers 404 to all other paths. The server must authenticate
// the users, check the type and the size of a body, and limit how long a client may take.
func New(o Options) http.Handler {
	if o.Hold == nil {
		o.Hold = func(*http.Request, int) error { return nil }
	}
	if o.Database == nil {
		o.Database = func(*http.Request) string { return driver.DefaultDatabase }
	}
	h := &handler{Options: o, streams: newStreams(o)}
	h.stored.bytes, h.stored.limit = make(map[string]int), o.ProxyMemory
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/execute", h.serveSingle)
	mux.HandleFunc("POST /v1/batch", h.serveSingle)
	mux.HandleFunc("POST /v2/pipeline", h.servePipeline)
	mux.HandleFunc("POST /v3/pipeline", h.servePipeline)
	mux.HandleFunc("POST /v3/cursor", h.serveCursor)
	mux.HandleFunc("POST /v1/session", h.serveSession)
	supported := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }
	mux.HandleFunc("GET /v1", supported)
	mux.HandleFunc("GET /v2", supported)
	mux.HandleFunc("GET /v3", supported)
	return drainer{mux, h.streams}
}

type drainer struct {
	http.Handler
	streams *streams
}

// Drain makes a handler of New refuse new streams, and waits until their open transactions or ctx have ended.
func Drain(ctx context.Context, h http.Handler) { h.(drainer).streams.drain(ctx) }

// KeepIndex returns a handler whose responses all contain a log index. If next does not set a newer one, for example because
// the request is invalid, it is that of the request. A client may therefore store the index of each response.
func KeepIndex(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, index, _ := readHeaders(r.Header) // next refuses an invalid header
		setIndex(w.Header(), index)
		next.ServeHTTP(w, r)
	})
}

func setIndex(header http.Header, index uint64) {
	header.Set(indexHeader, strconv.FormatUint(index, 10))
}

// begin returns the stream of a request, or nil after it has refused or forwarded the request.
func (h *handler) begin(w http.ResponseWriter, r *http.Request, body content, token *string) *stream {
	s, failed := h.streamOf(w, r, body, token)
	if failed != nil {
		h.refuse(w, r, failed)
	}
	return s
}

// streamOf decodes the body of a request and returns its stream: that of the token in the body, or a new
// one. If the stream is on another node, streamOf forwards the request and returns nil.
func (h *handler) streamOf(w http.ResponseWriter, r *http.Request, body content, token *string) (*stream, *refusal) {
	var s *stream
	expanded := &expansion{take: func(size int) error {
		if s != nil && s.holdsLock.Load() && h.NoteLock != nil {
			h.NoteLock(r)
		}
		return h.Hold(r, size)
	}}
	encoded, failed := receive(r, body, expanded)
	if failed != nil {
		return nil, failed
	}
	level, index, failed := readHeaders(r.Header)
	if failed != nil {
		return nil, failed
	}
	phase, state, hasState := cutState(*token)
	if *token == "" || hasState {
		if failed = h.streams.admit(h.User(r), body.outline()); failed == nil {
			// Only the first statement of a session can move to a new database with the same name.
			if h.Refresh != nil && h.Database(r) != driver.DefaultDatabase && body.outline().writesAfterLocal(level) {
				h.Refresh(r.Context())
			}
			s, failed = h.open(r)
		}
	} else {
		s, failed = h.resume(w, r, *token, encoded, body)
	}
	if s == nil {
		return nil, failed
	}
	s.expanded, s.level, s.tx = expanded, level, s.tx.afterRequest()
	if hasState {
		if failed = s.restore(phase, state); failed != nil {
			h.streams.end(s)
			return nil, failed
		}
	}
	s.nameIndex(max(index, body.outline().index()))
	if err := s.conn.SetLevel(level); err != nil {
		h.streams.end(s)
		return nil, invalid(fmt.Errorf("header %s: %w", levelHeader, err))
	}
	return s, nil
}

// content is the decoded body of a request.
type content interface {
	check() error
	outline() outline
}

// open returns a new stream.
func (h *handler) open(r *http.Request) (*stream, *refusal) {
	conn, release, err := h.Session(r)
	if err != nil {
		return nil, &refusal{status: http.StatusServiceUnavailable, code: failureOf(err).Code, message: err.Error()}
	}
	return &stream{
		user: h.User(r), database: h.Database(r), conn: conn, release: release, all: &h.stored, applied: h.Applied,
	}, nil
}

// resume returns the stream of a token, or nil after it has forwarded the request.
//
// If the token is not valid any more, the request may be a repeated one. If it only commits and the stream is gone, it gets
// a new stream, on which COMMIT returns the result of the first request. The outcome of other changes is unknown.
// A request that cannot have changed anything continues its transaction as a lost one.
func (h *handler) resume(
	w http.ResponseWriter, r *http.Request, text string, encoded []byte, body content,
) (s *stream, failed *refusal) {
	o := body.outline()
	_, isConsole := body.(*sessionBody) // it keeps the cause of the refusal, and then reports the loss itself
	b, signed, ok := h.streams.signer.decode(text)
	switch {
	case !ok, b.node == h.Node && !signed && b.process == h.streams.signer.process:
		return nil, notFound()
	case b.node != h.Node:
		failed = h.forward(w, r, b.node, encoded)
	case signed:
		h.streams.awaitCursor(r.Context(), b)
		s, failed = h.streams.acquire(b, h.User(r), h.Database(r), o.onlyCommits())
	default:
		failed = gone()
	}
	switch {
	case failed == nil:
		return s, nil
	case failed.spent && failed.gone && b.inTransaction() && o.onlyCommits():
		if s, failed = h.reopen(r, b.traits); failed != nil {
			return nil, unknown(failed.message)
		}
		s.resumed, s.lost, s.lone = true, &b.commit, h.streams.recall(userCommit{s.user, b.commit})
		return s, nil
	case failed.spent && o.mayChange(b.inTransaction(), b.traits.has(traitBegun)):
		return nil, unknown(failed.message)
	case failed.gone && b.traits.has(traitTransaction) && !isConsole:
		if failed = h.streams.admit(h.User(r), o); failed != nil {
			return nil, failed
		}
		if s, failed = h.reopen(r, b.traits); failed == nil {
			s.tx = txState{phase: lost, release: b.savepoint}
		}
		return s, failed
	case failed.spent:
		failed.message += "; this request has changed nothing: open a new stream, and repeat a transaction that you " +
			"have not committed"
	}
	return nil, failed
}

// reopen returns a new stream with the pragmas of one that is gone.
func (h *handler) reopen(r *http.Request, t traits) (*stream, *refusal) {
	s, failed := h.open(r)
	if failed != nil {
		return nil, failed
	}
	if err := s.conn.SetState(t.state()); err != nil {
		h.streams.end(s)
		return nil, invalid(err)
	}
	s.continued = t.has(traitTransaction)
	return s, nil
}

// receive reads the body of a request and decodes it within the limits.
func receive(r *http.Request, body content, expanded *expansion) (encoded []byte, failed *refusal) {
	if encoded, failed = readBody(r); failed == nil {
		failed = expanded.admitBody(encoded)
	}
	if failed != nil {
		return nil, failed
	}
	if err := decode(encoded, body); err != nil {
		return nil, invalid(err)
	}
	return encoded, expanded.admitRequests(body.outline())
}

// readBody reads the body of a request.
func readBody(r *http.Request) ([]byte, *refusal) {
	body, err := io.ReadAll(r.Body)
	if large, is := errors.AsType[*http.MaxBytesError](err); is {
		return nil, tooLarge(fmt.Errorf("the body may have %d bytes (limit http_body): send several requests", large.Limit))
	}
	if err != nil {
		return nil, invalid(fmt.Errorf("reading the body: %w", err))
	}
	return body, nil
}

// readHeaders returns the consistency level and the lowest log index that the client requests, and checks its key.
//
// Clients of libSQL expect to read all their writes, also those of their other streams. Behind a load balancer, only
// linearizable reads guarantee that, unless the program itself passes the log index from request to request.
func readHeaders(header http.Header) (level driver.Level, index uint64, failed *refusal) {
	if text := header.Get(indexHeader); text != "" {
		var err error
		if index, err = strconv.ParseUint(text, 10, 64); err != nil {
			return "", 0, invalid(fmt.Errorf("header %s: %.64q is not a log index", indexHeader, text))
		}
	}
	if key := header.Get(keyHeader); len(key) > maxKey {
		return "", 0, invalid(fmt.Errorf("header %s: it has %d bytes and may have %d", keyHeader, len(key), maxKey))
	}
	if level = driver.Level(header.Get(levelHeader)); level == "" && index == 0 {
		level = driver.LevelLinearizable
	} else if level == "" {
		level = driver.LevelSession
	}
	return level, index, nil
}

// refuse sends an error for the whole request. Older clients read the field message, newer ones the field error.
func (h *handler) refuse(w http.ResponseWriter, r *http.Request, failed *refusal) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(failed.status)
	body := appendJSON(nil, map[string]string{"message": failed.message, "error": failed.message, "code": failed.code})
	if _, err := w.Write(body); err != nil {
		h.lost(r, err)
	}
}

// lost reports a response that the client has not received.
func (h *handler) lost(r *http.Request, err error) {
	h.Logger.Debug("the client did not receive the response", "path", r.URL.Path, "err", err)
}

// forward sends a request to the node that has its stream, so that clients may send each request to any node. It
// returns an error if there is no such node.
func (h *handler) forward(w http.ResponseWriter, r *http.Request, node uint64, body []byte) *refusal {
	if h.Peer == nil || r.Header.Get(forwardHeader) != "" { // forwarded once is enough
		return gone()
	}
	target, transport := h.Peer(r.Context(), node)
	if target == nil {
		return gone()
	}
	var failed *refusal
	proxy := httputil.ReverseProxy{
		Transport:     transport,
		FlushInterval: -1,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(target)
			p.Out.Header.Set(forwardHeader, fmt.Sprint(h.Node))
			p.Out.Header.Set("X-Namespace", h.Database(r)) // the other node gets another host name
			p.Out.Body, p.Out.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		},
		ModifyResponse: func(answer *http.Response) error {
			w.Header().Del(indexHeader)
			for name := range w.Header() { // the proxy would send both values
				answer.Header.Del(name)
			}
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			h.Logger.Debug("forwarding a request", "node", node, "err", err)
			failed = &refusal{spent: true, gone: true, status: http.StatusBadGateway, code: "STREAM_UNREACHABLE", message: fmt.Sprintf(
				"node %d, which has the stream, cannot be reached", node)}
		},
	}
	proxy.ServeHTTP(w, r)
	return failed
}
