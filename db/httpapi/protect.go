package httpapi

import (
	"context"
	"fmt"
	"mime"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/httpapi/internal/rqlite"
)

const (
	// MaxBodyBytes is the maximum size of the body of a request. A file for /db/load may be larger.
	MaxBodyBytes = rqlite.MaxBody
	// stallTime is the maximum time without progress while a client sends a body or receives an answer.
	stallTime = 30 * time.Second
)

// protectiveHeaders are sent with every response. The policy permits the scripts and styles that this node serves as files,
// and nothing inline.
var protectiveHeaders = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
	"X-Content-Type-Options": "nosniff",
	"Referrer-Policy":        "no-referrer",
	"Cache-Control":          "no-store",
}

// protect returns a handler that checks the host and the origin of each request before next.
func (a *API) protect(next http.Handler) (http.Handler, error) {
	crossOrigin := http.NewCrossOriginProtection()
	if a.options.Origin != "" {
		if err := crossOrigin.AddTrustedOrigin(a.options.Origin); err != nil {
			return nil, fmt.Errorf("the origin %q is not like https://app.example.com: %w", a.options.Origin, err)
		}
	}
	crossOrigin.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		writeError(w, refuse(http.StatusForbidden, "FORBIDDEN",
			"a web page of %.200q may not send this request: only pages of the origin in --http-origin may", r.Header.Get("Origin")))
	}))
	next = crossOrigin.Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range protectiveHeaders {
			w.Header().Set(name, value)
		}
		if database := a.databaseInHost(r); database != "" {
			r = r.Clone(r.Context())
			r.Header.Add(namespaceHeader, database)
		} else if !a.isOwnHost(r.Host) && !isCertified(r) {
			writeError(w, refuse(http.StatusMisdirectedRequest, "MISDIRECTED_REQUEST",
				"%.200q is not a name of this node: use its IP address, or start it with --http-host NAME; "+
					"if the name selects a database, start it with --http-domain DOMAIN", r.Host))
			return
		}
		if a.allowOrigin(w, r) {
			return
		}
		progress, r := newProgress(w, r)
		defer progress.end()
		next.ServeHTTP(progress, r)
	}), nil
}

// isOwnHost reports whether the Host header of a request is a name of this node. Otherwise a web page could use a name of
// its own that resolves to this node, and the browser would treat the node as a part of the page's site (DNS rebinding).
// Such a name is never an IP address. Browsers always send the header, unlike the health checks of load balancers.
func (a *API) isOwnHost(host string) bool {
	if host == "" {
		return true
	}
	host = hostName(host)
	if isIP(host) || host == "localhost" {
		return true
	}
	own, _, _ := net.SplitHostPort(a.backend.Address())
	return host != "" && (strings.EqualFold(host, own) ||
		slices.ContainsFunc(a.options.Hosts, func(name string) bool { return strings.EqualFold(host, name) }))
}

// allowOrigin permits the page of Options.Origin to read the response. It returns true if the request was a preflight, which
// it has answered.
func (a *API) allowOrigin(w http.ResponseWriter, r *http.Request) (answered bool) {
	if a.options.Origin == "" {
		return false
	}
	header := w.Header()
	header.Add("Vary", "Origin")
	if r.Header.Get("Origin") != a.options.Origin {
		return false
	}
	header.Set("Access-Control-Allow-Origin", a.options.Origin)
	header.Set("Access-Control-Expose-Headers", "X-Rsqld-Index")
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	header.Set("Access-Control-Allow-Methods", "GET, POST, DELETE")
	header.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, Idempotency-Key, X-Namespace, X-Rsqld-Index, X-Rsqld-Level")
	header.Set("Access-Control-Max-Age", "3600")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// bodies describes the bodies of POST requests that a handler accepts. A form in a web page must not be able to send one.
type bodies struct {
	types []string // an empty one permits requests without a Content-Type
	max   int64    // bytes
}

// check returns an error if the handler does not accept the body of a request, as far as its header shows it.
func (b bodies) check(r *http.Request) error {
	given := r.Header.Get("Content-Type")
	kind, _, err := mime.ParseMediaType(given)
	if r.Method == http.MethodPost && (!slices.Contains(b.types, kind) || given != "" && err != nil) {
		return refuse(http.StatusUnsupportedMediaType, "UNSUPPORTED_MEDIA_TYPE", "the Content-Type is %.100q: send %s", given, b.types[0])
	}
	if r.ContentLength > b.max {
		return refuse(http.StatusRequestEntityTooLarge, "REQUEST_TOO_LARGE", "the body has %d bytes and may have %d (limit http_body): send several requests", r.ContentLength, b.max)
	}
	return nil
}

// requireUser returns a handler for users. It opens the session of the user before next reads the body, so that only users can
// make the node store large bodies.
func (a *API) requireUser(next http.Handler, accepted bodies) http.Handler {
	streams, hasStreams := next.(interface{ HoldsLock(*http.Request) bool })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := accepted.check(r); err != nil {
			writeError(w, err)
			return
		}
		opened, err := a.sessions.open(r)
		if err != nil {
			writeError(w, err)
			return
		}
		defer opened.close()
		r = r.WithContext(context.WithValue(r.Context(), sessionKey{}, opened))
		if hasStreams && (r.ContentLength < 0 || r.ContentLength > smallText) {
			opened.memory.holdsLock = streams.HoldsLock(r)
		}
		size := int(min(r.ContentLength, MaxBodyBytes))
		if err := opened.memory.cover(r.Context(), &opened.memory.body, size, 0); err != nil {
			writeError(w, err)
			return
		}
		if err := a.checkUnselected(r, opened.database); err != nil {
			writeError(w, err)
			return
		}
		r.Body = http.MaxBytesReader(w, &countedBody{r.Body, r.Context(), &opened.memory, 0}, accepted.max)
		next.ServeHTTP(w, r)
	})
}
