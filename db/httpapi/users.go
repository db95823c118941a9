package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/httpapi/internal/shape"
	"github.com/rsqld/rsqld/transport/identity"
)

// userRoutes registers the paths that manage users. Each executes an action of the command "user".
func (a *API) userRoutes() {
	for path, handler := range map[string]http.HandlerFunc{
		"GET /v1/users":                       a.users,
		"POST /v1/users/{name}":               a.changeUser("add", "database", "role", "ttl", "label"),
		"DELETE /v1/users/{name}":             a.changeUser("remove", "database"),
		"GET /v1/users/{name}/tokens":         a.userTokens,
		"POST /v1/users/{name}/tokens":        a.changeUser("token", "database", "role", "ttl", "label"),
		"DELETE /v1/users/{name}/tokens":      a.changeUser("revoke", "database"),
		"DELETE /v1/users/{name}/tokens/{id}": a.changeUser("revoke", "database"),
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

// userTokens answers with the tokens of a user.
func (a *API) userTokens(w http.ResponseWriter, r *http.Request) {
	rows, err := a.control(r, "user", "tokens", r.PathValue("name"))
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"tokens": rows})
}

// changeUser returns the handler of an action that has some options. It answers with the new token, if there is one.
func (a *API) changeUser(action string, known ...string) http.HandlerFunc {
	change := func(r *http.Request) (issued []control.IssuedToken, err error) {
		name := r.PathValue("name")
		if err := identity.CheckName(name); err != nil {
			return nil, badRequest("%v", err)
		}
		if r.URL.RawQuery != "" {
			return nil, badRequest("the options belong into a JSON body and not into the URL, and nothing was changed")
		}
		options, nullDatabase, err := readOptions(r.Body)
		if err == nil && nullDatabase {
			err = a.protectAdministrator(r, name)
		}
		if err != nil {
			return nil, err
		}
		o, err := userOptions(action, name, options, known)
		if err != nil {
			return nil, err
		}
		o.ID = r.PathValue("id")
		err = a.administer(r, func(ctx context.Context, c control.Client) (err error) {
			issued, err = control.Query[control.IssuedToken](ctx, c, "user", o.Args(action, name)...)
			return err
		})
		if refused, is := errors.AsType[*statusError](err); is && refused.status == http.StatusBadRequest && o.Database != "" {
			err = cmp.Or(a.nameConflict(r, action, name, o), err)
		}
		return issued, err
	}
	return func(w http.ResponseWriter, r *http.Request) {
		switch issued, err := change(r); {
		case err != nil:
			writeError(w, err)
		case len(issued) == 1:
			w.Header().Set("Cache-Control", "no-store")
			writeJSON(w, http.StatusOK, map[string]string{"token": issued[0].Token})
		}
	}
}

// findUser returns nil if there is no user of this name.
func (a *API) findUser(r *http.Request, name string) (user *control.User, err error) {
	err = a.administer(r, func(ctx context.Context, c control.Client) error {
		users, err := c.Users(ctx)
		if i := slices.IndexFunc(users, func(u control.User) bool { return u.Name == name }); i >= 0 {
			user = &users[i]
		}
		return err
	})
	return user, err
}

// protectAdministrator refuses "database":null for an administrator. A sign-up service that has failed to fill in the
// condition would otherwise give its token to a customer who has chosen the same name.
func (a *API) protectAdministrator(r *http.Request, name string) error {
	user, err := a.findUser(r, name)
	if user != nil && user.Role == identity.RoleAdmin.String() {
		return badRequest("%s is an administrator, so the option database cannot be null: omit it, or send %q",
			name, control.AllDatabases)
	}
	return err
}

// nameConflict returns the error of a refused request if an existing user is the reason. Its code tells a service
// whether the user is from its own earlier attempt.
func (a *API) nameConflict(r *http.Request, action, name string, o control.UserOptions) error {
	switch user, err := a.findUser(r, name); {
	case user == nil:
		return err
	case cmp.Or(user.Database, control.AllDatabases) != o.Database,
		action == "add" && user.Role != cmp.Or(o.Role, control.DefaultRole):
		return refuse(http.StatusBadRequest, "USER_NAME_TAKEN",
			"user %q: there is a user of this name with another database or role: choose another name", name)
	case action == "add":
		return refuse(http.StatusBadRequest, "USER_EXISTS", "user %q: there is a user of this name: "+
			"if an answer was lost, send the same options to POST /v1/users/%[1]s/tokens", name)
	}
	return nil
}

// userOptions converts the options of a user or a token. A new user needs the option database, so that a mistake of a
// service does not give a customer all databases.
func userOptions(action, user string, options namespaceOptions, known []string) (o control.UserOptions, err error) {
	args := []string{user}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		var value string
		switch {
		case !slices.Contains(known, name):
			return o, badRequest("there is no option %.64q, and nothing was changed: the options of this request are %q",
				name, known)
		case json.Unmarshal(options[name], &value) != nil || shape.CheckText(options[name]) != nil:
			return o, badRequest("the option %s is not a string, and nothing was changed", name)
		}
		args = append(args, name+"="+value)
	}
	_, o, err = control.ParseUserOptions(action, args)
	switch {
	case err != nil:
		return o, badRequest("%v", err)
	case action == "add" && o.Database == "":
		return o, badRequest(`a new user needs the option database: the name of its database, or %q for all`,
			control.AllDatabases)
	}
	return o, nil
}
