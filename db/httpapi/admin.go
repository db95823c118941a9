package httpapi

import (
	"context"
	"errors"
	"net/http"
	"net/http/pprof"
	"strconv"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/transport/identity"
)

// control executes a command of the node in the session of a request's user, and returns each row as a map by column. The node
// checks the role of the user.
func (a *API) control(r *http.Request, verb string, args ...string) (rows []map[string]any, err error) {
	conn, release, err := a.session(r)
	if err != nil {
		return nil, err
	}
	results, err := conn.Control(r.Context(), verb, args...)
	if err == nil {
		rows, err = read(results)
	}
	release(err == nil)
	return rows, commandError(err)
}

// administer calls f with the session of a request's user. The node checks the role of the user.
func (a *API) administer(r *http.Request, f func(context.Context, control.Client) error) error {
	conn, release, err := a.session(r)
	if err != nil {
		return err
	}
	err = f(r.Context(), control.New(conn.Control))
	release(err == nil)
	return commandError(err)
}

func read(results *driver.Results) ([]map[string]any, error) {
	rows := []map[string]any{} // not null in JSON
	for results.NextResult() {
		for results.Next() {
			row := make(map[string]any)
			for i, column := range results.Columns() {
				row[column.Name] = results.Row()[i]
			}
			rows = append(rows, row)
		}
	}
	return rows, errors.Join(results.Err(), results.Close())
}

// commandError returns the error of a command with its status.
func commandError(err error) error {
	if err == nil {
		return nil
	}
	if failed, is := errors.AsType[*driver.Error](err); is {
		switch failed.Class {
		case driver.ClassDenied:
			return refuse(http.StatusForbidden, "FORBIDDEN", "%v", err)
		case driver.ClassNoDatabase:
			return refuse(http.StatusNotFound, codeNoDatabase, "%v", err)
		case driver.ClassProtocol, driver.ClassSQL, driver.ClassTooLarge:
			return badRequest("%v", err)
		case driver.ClassOutcomeUnknown:
			return refuse(http.StatusInternalServerError, "OUTCOME_UNKNOWN", "%v", err)
		}
	}
	return refuse(http.StatusServiceUnavailable, "UNAVAILABLE", "%v", err)
}

// activity answers with the rows of a verb under its name. The parameter since is its argument.
func (a *API) activity(verb string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		rows, err := a.control(r, verb, r.URL.Query()["since"]...)
		if err != nil {
			writeError(w, err)
			return
		}
		writeJSON(w, http.StatusOK, map[string]any{verb: rows})
	}
}

// account describes the user of a request.
type account struct {
	Role string `json:"role"`
	// Database is that to which the user is bound, or empty.
	Database string `json:"database,omitempty"`
}

// has reports whether the role of the user includes another one.
func (user account) has(role identity.Role) bool {
	own, err := identity.ParseRole(user.Role)
	return err == nil && own >= role
}

func (a *API) account(r *http.Request) (user account, err error) {
	err = a.administer(r, func(ctx context.Context, c control.Client) error {
		me, err := c.WhoAmI(ctx)
		user = account{Role: me.Role, Database: me.Database}
		return err
	})
	return user, err
}

// user answers with the account of the user, so that the web console offers only what the user may do.
func (a *API) user(w http.ResponseWriter, r *http.Request) {
	user, err := a.account(r)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, user)
}

// forCluster is requireUser for a path that concerns all databases. It refuses bound users and lower roles.
func (a *API) forCluster(role identity.Role, next http.Handler, accepted bodies) http.Handler {
	return ignoreSelection(a.requireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, err := a.account(r); {
		case err != nil:
			writeError(w, err)
		case user.Database != "":
			writeError(w, refuse(http.StatusForbidden, "FORBIDDEN",
				"this request concerns the whole cluster, and the user is bound to the database %s: "+
					"use a user that was added with --database '*'", user.Database))
		case !user.has(role):
			writeError(w, refuse(http.StatusForbidden, "FORBIDDEN", "this request needs the role %s", role))
		default:
			next.ServeHTTP(w, r)
		}
	}), accepted))
}

// profiles returns the handlers of package pprof, which registers them only in the server that programs share.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

// closingKey is the key of a context in the context of a request. It ends when the server begins to close.
type closingKey struct{}

// watch sends the state of the cluster and its changes as Server-Sent Events until the client disconnects. The stream ends when
// the server closes and when the user loses a right.
func (a *API) watch(w http.ResponseWriter, r *http.Request) {
	conn, release, err := a.session(r) // the node ends it if the user loses a right
	if err != nil {
		writeError(w, err)
		return
	}
	defer release(true)
	ctx, end := untilClosing(r)
	defer end()
	beginEvents(w.Header())
	a.node.Watch().Stream(ctx, w, conn.Connected)
}

// untilClosing returns the context of a request, which also ends when the server begins to close.
func untilClosing(r *http.Request) (ctx context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(r.Context())
	unhook := func() bool { return true }
	if closing, ok := ctx.Value(closingKey{}).(context.Context); ok {
		unhook = context.AfterFunc(closing, func() { cancel(http.ErrServerClosed) })
	}
	return ctx, func() {
		unhook()
		cancel(nil)
	}
}

// path answers with the path of a write through the cluster, which the log index of its response identifies.
func (a *API) path(w http.ResponseWriter, r *http.Request) {
	index, err := strconv.ParseUint(r.FormValue("index"), 10, 64)
	if err != nil {
		writeError(w, badRequest("%.64q is not a log index: send index=N with the X-Rsqld-Index of a write", r.FormValue("index")))
		return
	}
	writeJSON(w, http.StatusOK, a.node.Watch().Path(r.Context(), index))
}
