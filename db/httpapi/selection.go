package httpapi

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
)

// Clients of libSQL call a database a namespace. The second header contains the name in base64.
const (
	namespaceHeader       = "X-Namespace"
	binaryNamespaceHeader = "X-Namespace-Bin"
)

// selectedDatabase returns the name of the database in a request, or an empty one if the token selects it. Only the node that
// has authenticated the user says whether it exists.
func selectedDatabase(header http.Header) (string, error) {
	names := slices.Clone(header.Values(namespaceHeader))
	for _, encoded := range header.Values(binaryNamespaceHeader) {
		name, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
		if err != nil {
			return "", badRequest("the header x-namespace-bin is not base64: send the name as x-namespace")
		}
		names = append(names, string(name))
	}
	switch names = slices.Compact(names); len(names) {
	case 0:
		return "", nil
	case 1:
		return names[0], checkName(names[0])
	}
	return "", badRequest("the request selects both %.100q and %.100q: select one database, by the host name or by x-namespace", names[0], names[1])
}

// noSelectionKey is set in the context of a request that needs no database.
type noSelectionKey struct{}

// permitNoSelection returns a handler for a path that uses no data of the database default if a request selects none.
func permitNoSelection(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), noSelectionKey{}, true)))
	})
}

// ignoreSelection returns a handler for a path that does not concern one database.
func ignoreSelection(next http.Handler) http.Handler {
	next = permitNoSelection(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Header.Del(namespaceHeader)
		r.Header.Del(binaryNamespaceHeader)
		next.ServeHTTP(w, r)
	})
}

// hostName returns the name in a Host header in its normal form, without the port.
func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

// isIP reports whether the result of hostName is an IP address.
func isIP(host string) bool {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil
}

// checkDomains checks Options.DatabaseDomains.
func checkDomains(domains []string) error {
	for _, domain := range domains {
		if name := strings.TrimSuffix(domain, "."); strings.ContainsAny(name, "*:/ ") || slices.Contains(strings.Split(name, "."), "") {
			return fmt.Errorf("the domain of databases %q is not like db.example.com, with which shop.db.example.com selects shop", domain)
		}
	}
	return nil
}

// databaseInHost returns the database that the Host header of a request selects, or "". The advertised name of the node selects
// none, because other members and redirects use it.
func (a *API) databaseInHost(r *http.Request) string {
	host := hostName(r.Host)
	label, rest, _ := strings.Cut(host, ".")
	inDomain := slices.ContainsFunc(a.options.DatabaseDomains, func(domain string) bool { return hostName(domain) == rest })
	if !inDomain || isIP(host) || host == hostName(a.backend.Address()) {
		return ""
	}
	return label
}

// selection reports whether a request selects a database by a header or by its host name, and whether by the latter.
func (a *API) selection(r *http.Request) (selected, byHost bool) {
	byHost = a.databaseInHost(r) != ""
	return byHost || r.Header.Get(namespaceHeader) != "" || r.Header.Get(binaryNamespaceHeader) != "", byHost
}

// checkUnselected checks a request that got the database default only because it selects none. It is refused if its
// host name may mean another database, as it does in sqld: all tenants would share their tables.
func (a *API) checkUnselected(r *http.Request, database string) error {
	selected, _ := a.selection(r)
	if selected || database != driver.DefaultDatabase || r.Context().Value(noSelectionKey{}) != nil {
		return nil
	}
	label := a.databaseLikeHost(r)
	if label == "" && !a.options.RequireDatabase {
		return nil
	}
	if isBound, err := a.isBound(r); err != nil || isBound { // the token may select default
		return err
	}
	if label == "" {
		return badRequest("the request selects no database, which --http-require-database requires: " +
			"use the token of a database-scoped user, or send the header x-namespace")
	}
	return badRequest("the host name begins with the name of the database %s, but does not select it: send the header "+
		"`x-namespace: %[1]s` or `x-namespace: default`, use the token of a database-scoped user, "+
		"or start the nodes with --http-domain DOMAIN and use the name %[1]s.DOMAIN", label)
}

// isBound reports whether the user of a request is bound to a database.
func (a *API) isBound(r *http.Request) (bool, error) {
	p := a.sessions.proxy
	if p != nil && p.bound.has(userOf(r)) {
		return true, nil
	}
	user, err := a.account(r)
	if p != nil && user.Database != "" {
		p.bound.add(userOf(r))
	}
	return user.Database != "", err
}

// databaseLikeHost returns the first label of the Host header if this node has a database with that name, other than default.
// The advertised name of the node means no tenant, whatever the databases are called.
func (a *API) databaseLikeHost(r *http.Request) string {
	host := hostName(r.Host)
	label, _, _ := strings.Cut(host, ".")
	node, knows := a.node.(interface{ HasDatabaseNamed(string) bool })
	if host == "localhost" || isIP(host) || label == driver.DefaultDatabase || host == hostName(a.backend.Address()) {
		return ""
	}
	if !knows || !node.HasDatabaseNamed(label) {
		return ""
	}
	return label
}
