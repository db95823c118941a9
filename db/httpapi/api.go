package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
	"github.com/rsqld/rsqld/db/httpapi/internal/rqlite"
	"github.com/rsqld/rsqld/db/internal/metric"
	"github.com/rsqld/rsqld/db/watch"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport/identity"
)

// DefaultReadyLag is the default of Options.ReadyLag.
const DefaultReadyLag = 5 * time.Second

// Node is the node that an API serves. [github.com/rsqld/rsqld/db.Node] implements it.
type Node interface {
	ID() raft.ID
	// Address returns the HOST:PORT that peers and clients connect to.
	Address() string
	// ClientConnector returns a Connector whose sessions have the rights of the user of config.Token. remote is the address
	// of the client.
	ClientConnector(remote net.Addr, config driver.Config) (*driver.Connector, error)
	// HoldMemory takes memory for large requests and answers of a client until FreeMemory. It waits while there is too little.
	HoldMemory(ctx context.Context, client string, bytes int) error
	FreeMemory(client string, bytes int)
	// HTTPAddress returns the URL of the HTTP server of another member.
	HTTPAddress(ctx context.Context, id raft.ID) (string, error)
	// MemberTLS returns the configuration for HTTPS connections to another member.
	MemberTLS(id raft.ID) *tls.Config
	// Metrics returns the metrics of the node.
	Metrics() []metric.Family
	// Ready returns nil if the node can serve clients: it knows a leader, its data are at most as old as lag, and its disk
	// has space. Otherwise the error is the reason. Ready returns within a second.
	Ready(ctx context.Context, lag time.Duration) error
	// Watch returns the live state of the cluster.
	Watch() *watch.Hub
}

// backend is the part of a Node that executes SQL. A proxy has nothing else.
type backend interface {
	Address() string
	ClientConnector(remote net.Addr, config driver.Config) (*driver.Connector, error)
	HoldMemory(ctx context.Context, client string, bytes int) error
	FreeMemory(client string, bytes int)
	Ready(ctx context.Context, lag time.Duration) error
}

// Options are the options of an API. All are optional.
type Options struct {
	// ReadyLag is the maximum age of the data of a node that is ready.
	ReadyLag time.Duration
	// Hosts are names that clients may use for the node, in addition to localhost, IP addresses, and the name in the node's
	// address.
	Hosts []string
	// DatabaseDomains are domains whose host names select a database: with db.example.com, shop.db.example.com selects shop.
	DatabaseDomains []string
	// RequireDatabase refuses a request whose user is not bound and selects no database. Otherwise it gets default.
	RequireDatabase bool
	// Origin is the only origin, such as https://app.example.com, whose web pages may use the API. By default there is none.
	Origin string
	// Console serves the web page at / and all paths below /console/, without a credential. The page contains no data.
	Console http.Handler
	// Logger receives changes of state. By default they are discarded.
	Logger *slog.Logger
}

// API is an [http.Handler] for one node, or for a proxy. The caller closes it before the node.
type API struct {
	libsql    http.Handler
	backend   backend
	node      Node // nil in a proxy
	options   Options
	log       *slog.Logger
	sessions  sessions
	readiness readiness
	pollers   pollers
	stopping  atomic.Bool
	resume    atomic.Pointer[func()] // ends the withdrawal of the node
	members   members
	mux       *http.ServeMux
	handler   http.Handler // mux behind the checks that apply to all requests
}

// New returns the API of a node.
func New(node Node, o Options) (*API, error) {
	if o.ReadyLag < 0 {
		return nil, fmt.Errorf("the maximum lag of a ready node is %v: it may not be negative", o.ReadyLag)
	}
	if err := checkDomains(o.DatabaseDomains); err != nil {
		return nil, err
	}
	o.ReadyLag = cmp.Or(o.ReadyLag, DefaultReadyLag)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	a := &API{backend: node, node: node, options: o, log: o.Logger, mux: http.NewServeMux()}
	a.sessions.node, a.members.node = node, node
	a.routes()
	var err error
	a.handler, err = a.protect(a.mux)
	return a, err
}

// routes registers all handlers. requireUser protects all paths with data. Those whose data do not come from the session of the
// user, and so may concern all databases, need forCluster.
func (a *API) routes() {
	a.healthRoutes()
	a.mux.Handle("GET /metrics", a.forCluster(identity.RoleMonitor, metricsHandler(a.node), bodies{}))
	a.mux.Handle("GET /v1/statements", a.requireUser(a.activity("statements"), bodies{}))
	a.mux.Handle("GET /v1/plans", a.requireUser(a.activity("plans"), bodies{}))
	a.mux.Handle("GET /v1/sessions", a.forCluster(identity.RoleAdmin, a.activity("sessions"), bodies{}))
	a.mux.Handle("GET /v1/changes", a.requireUser(http.HandlerFunc(a.changes), bodies{}))
	a.mux.Handle("GET /v1/watch", a.forCluster(identity.RoleRead, http.HandlerFunc(a.watch), bodies{}))
	a.mux.Handle("GET /v1/status", a.forCluster(identity.RoleMonitor, http.HandlerFunc(a.survey), bodies{}))
	a.mux.Handle("GET /v1/user", permitNoSelection(a.requireUser(http.HandlerFunc(a.user), bodies{})))
	a.mux.Handle("GET /v1/path", a.forCluster(identity.RoleRead, http.HandlerFunc(a.path), bodies{}))
	a.mux.Handle("GET /v1/databases", ignoreSelection(a.requireUser(http.HandlerFunc(a.databases), bodies{})))
	if a.options.Console != nil {
		a.mux.Handle("GET /{$}", a.options.Console)
		a.mux.Handle("/console/", a.options.Console)
	}
	a.mux.Handle("GET /debug/pprof/", a.forCluster(identity.RoleAdmin, profiles(), bodies{}))
	a.userRoutes()
	a.libsqlRoutes()
	a.rqliteRoutes()
}

func (a *API) healthRoutes() {
	for _, method := range []string{"GET ", "OPTIONS "} { // HAProxy checks with OPTIONS by default
		a.mux.HandleFunc(method+"/healthz", a.health)
		a.mux.HandleFunc(method+"/health", a.health) // the path of sqld
		a.mux.Handle(method+"/readyz", ignoreSelection(http.HandlerFunc(a.ready)))
	}
}

// jsonBody describes the bodies of the protocols. Some clients send JSON without a type, or as text/plain, which is the default of
// the function fetch.
var jsonBody = bodies{types: []string{"application/json", "text/plain", ""}, max: MaxBodyBytes}

// streamRoutes registers the paths at which libSQL clients execute SQL. It adds the sessions to the options.
func (a *API) streamRoutes(o hrana.Options) {
	o.Session, o.User, o.Database, o.Hold, o.Logger = a.session, userOf, databaseOf, holdAnswer, a.log
	o.NoteLock = noteLockHolder
	a.libsql = hrana.New(o)
	for _, path := range []string{"/v1/execute", "/v1/batch", "/v2/pipeline", "/v3/pipeline", "/v3/cursor"} {
		a.mux.Handle("POST "+path, hrana.KeepIndex(a.requireUser(a.libsql, jsonBody)))
	}
	for _, version := range []string{"/v1", "/v2", "/v3"} {
		a.mux.Handle("GET "+version, a.libsql)
	}
}

// libsqlRoutes registers the protocol of libSQL clients at a node.
func (a *API) libsqlRoutes() {
	options := hrana.Options{Node: uint64(a.node.ID()), Peer: a.member}
	if node, refreshes := a.node.(interface{ RefreshDatabases(context.Context) }); refreshes {
		options.Refresh = node.RefreshDatabases
	}
	if node, tells := a.node.(interface{ AppliedIndex() uint64 }); tells {
		options.Applied = node.AppliedIndex
	}
	a.streamRoutes(options)
	a.mux.Handle("POST /v1/session", hrana.KeepIndex(a.requireUser(a.libsql, jsonBody)))
	a.mux.Handle("POST /v1/namespaces/{name}/create", a.forCluster(identity.RoleAdmin, a.changeDatabase("create", createArguments), optionsBody))
	a.mux.Handle("POST /v1/namespaces/{from}/fork/{name}", a.forCluster(identity.RoleAdmin, a.changeDatabase("create", createArguments), optionsBody))
	a.mux.Handle("DELETE /v1/namespaces/{name}", a.forCluster(identity.RoleAdmin, a.changeDatabase("drop", dropArguments), optionsBody))
}

// rqliteRoutes registers the API of rqlite.
func (a *API) rqliteRoutes() {
	options := rqlite.Options{Session: a.session, HTTPAddress: a.httpAddress, Selection: a.selection, Hold: holdAnswer,
		Logger: a.log}
	if node, limits := a.node.(interface{ MaxStatements() int }); limits {
		options.MaxStatements = node.MaxStatements()
	}
	protocol := rqlite.New(options)
	for _, path := range []string{"/db/", "/status", "/nodes", "/leader"} {
		a.mux.Handle(path, a.requireUser(protocol, jsonBody))
	}
	a.mux.Handle("/db/load", a.requireUser(protocol,
		bodies{types: []string{"application/octet-stream", "text/plain", "application/json", ""}, max: rqlite.MaxFile}))
}

// ServeHTTP implements [http.Handler].
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if a.stopping.Load() { // the client's next connection leads to another node
		w.Header().Set("Connection", "close")
	}
	a.handler.ServeHTTP(w, r)
}

// Close ends all idle sessions. Later requests that need a session fail.
func (a *API) Close() error {
	a.members.closeIdle()
	a.sessions.close()
	if resume := a.resume.Load(); resume != nil { // a program may keep its node
		(*resume)()
	}
	return nil
}

// statusError is an error with the status of its response.
type statusError struct {
	status int
	code   string // for programs
	text   string
	index  uint64 // a log index that the client needs, or 0
}

func (e *statusError) Error() string { return e.text }

func refuse(status int, code, format string, args ...any) error {
	return &statusError{status: status, code: code, text: fmt.Sprintf(format, args...)}
}

func badRequest(format string, args ...any) error {
	return refuse(http.StatusBadRequest, "BAD_REQUEST", format, args...)
}

// codePermission is SQLite's result code SQLITE_PERM. The node sets it if it has accepted the credential, but not the database.
const codePermission = 3

// loginError returns the error of a session that could not be opened.
func loginError(err error) error {
	if _, hasStatus := errors.AsType[*statusError](err); hasStatus {
		return err
	}
	failed, is := errors.AsType[*driver.Error](err)
	if !is {
		return refuse(http.StatusServiceUnavailable, "UNAVAILABLE", "%v", err)
	}
	switch failed.Class {
	case driver.ClassNoDatabase:
		return refuse(http.StatusNotFound, codeNoDatabase, "%s", failed.Message)
	case driver.ClassDenied:
		if failed.Code == codePermission {
			return refuse(http.StatusForbidden, "FORBIDDEN", "%s", failed.Message)
		}
		return refuse(http.StatusUnauthorized, "UNAUTHORIZED", "%s", failed.Message)
	case driver.ClassBusy:
		return refuse(http.StatusTooManyRequests, "TOO_MANY_REQUESTS", "%s", failed.Message)
	}
	return refuse(http.StatusServiceUnavailable, "UNAVAILABLE", "%s", failed.Message)
}

// statusOf returns an error with its status.
func statusOf(err error) *statusError {
	answer := &statusError{status: http.StatusInternalServerError, code: "INTERNAL", text: err.Error()}
	errors.As(err, &answer)
	return answer
}

// writeError sends an error as JSON. Clients of libSQL read message and code, those of rqlite read error.
func writeError(w http.ResponseWriter, err error) {
	answer := statusOf(err)
	if answer.status == http.StatusUnauthorized {
		// A challenge for Basic would make browsers ask for a password, store it, and send it with requests of other pages.
		w.Header().Set("WWW-Authenticate", `Bearer realm="rsqld"`)
	}
	writeJSON(w, answer.status, struct {
		Error   string `json:"error"`
		Message string `json:"message"`
		Code    string `json:"code"`
		Index   uint64 `json:"index,omitempty"`
	}{answer.text, answer.text, answer.code, answer.index})
}

// writeJSON sends a response that consists of one value.
func writeJSON(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value) // an error means that the client has disconnected
}
