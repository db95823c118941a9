package httpapi

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"unicode/utf8"

	"github.com/rsqld/rsqld/transport/identity"
)

// userRoutes registers the paths that manage users. Each executes an action of the command "user".
func (a *API) userRoutes() {
	for path, handler := range map[string]http.HandlerFunc{
		"GET /v1/users":                  a.users,
		"POST /v1/users/{name}":          a.changeUser("add", "database", "role", "ttl", "label"),
		"DELETE /v1/users/{name}":        a.changeUser("remove"),
		"POST /v1/users/{name}/tokens":   a.changeUser("token", "role", "ttl", "label"),
		"DELETE /v1/users/{name}/tokens": a.changeUser("revoke"),
	} {
		a.mux.Handle(path, a.forCluster(identity.RoleAdmin, handler, optionsBody))
	}
}

// users answers with all users.
func (a *API) users(w http.ResponseWriter, r *http.Request) {
	rows, err := a.control(r, "user", "list")
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"users": rows})
}

// changeUser returns the handler of an action that has some options. It answers with the new token, if there is one.
func (a *API) changeUser(action string, known ...string) http.HandlerFunc {
	change := func(r *http.Request) ([]map[string]any, error) {
		name := r.PathValue("name")
		if err := identity.CheckName(name); err != nil {
			return nil, badRequest("%v", err)
		}
		if r.URL.RawQuery != "" {
			return nil, badRequest("the options belong into a JSON body and not into the URL, and nothing was changed")
		}
		options, err := readOptions(r.Body)
		if err != nil {
			return nil, err
		}
		args, err := userArguments(options, known)
		if err != nil {
			return nil, err
		}
		return a.control(r, "user", append([]string{action, name}, args...)...)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		switch rows, err := change(r); {
		case err != nil:
			writeError(w, err)
		case len(rows) == 1:
			w.Header().Set("Cache-Control", "no-store")
			writeJSON(w, http.StatusOK, rows[0])
		}
	}
}

// allDatabases is the value of the option database for a user that is not bound.
const allDatabases = "*"

// userArguments converts the options of a user or a token. A new user needs the option database, so that a mistake of a service does
// not give a customer all databases.
func userArguments(options namespaceOptions, known []string) (args []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		var value string
		switch {
		case !slices.Contains(known, name):
			return nil, badRequest("there is no option %.64q, and nothing was changed: the options of this request are %q", name, known)
		case json.Unmarshal(options[name], &value) != nil || !utf8.Valid(options[name]):
			return nil, badRequest("the option %s is not a string, and nothing was changed", name)
		case name != "database" || value != allDatabases:
			args = append(args, name+"="+value)
		}
	}
	if slices.Contains(known, "database") && options["database"] == nil {
		return nil, badRequest(`a new user needs the option database: the name of its database, or %q for all`, allDatabases)
	}
	return args, nil
}
