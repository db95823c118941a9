package httpapi

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/internal/size"
)

// codeNoDatabase is the code of an error that says that a database does not exist.
const codeNoDatabase = "NAMESPACE_NOT_FOUND"

// checkName refuses a text that cannot be sent to the node as a name. The node checks the rest.
func checkName(name string) error {
	if name == "" || strings.Contains(name, "/") || !utf8.ValidString(name) {
		return badRequest("%.100q is not the name of a database: `rsqld database list` shows the names", name)
	}
	return nil
}

// databases answers with the databases that the user may use.
func (a *API) databases(w http.ResponseWriter, r *http.Request) {
	rows, err := a.control(r, "databases")
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"databases": rows})
}

// optionsBody describes the bodies with the options of a namespace.
var optionsBody = bodies{types: jsonBody.types, max: 64 << 10}

// changeDatabase returns the handler of a path of libSQL's admin API. It executes an action of the command "database", whose
// further arguments come from the options in the body. A path with a source creates a copy.
func (a *API) changeDatabase(
	action string, convert func(namespaceOptions) (control.DatabaseOptions, error),
) http.Handler {
	change := func(r *http.Request) error {
		name := r.PathValue("name")
		if err := checkName(name); err != nil {
			return err
		}
		options, _, err := readOptions(r.Body)
		if err != nil {
			return err
		}
		o, err := convert(options)
		if err != nil {
			return err
		}
		if from := r.PathValue("from"); from != "" {
			if r.URL.RawQuery != "" {
				return badRequest("a fork has the present content, and nothing was created: restore earlier moments from the archive")
			}
			if err := checkName(from); err != nil {
				return err
			}
			o.From = from
		}
		_, err = a.control(r, "database", o.Args(action, name)...)
		return err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := change(r); err != nil {
			writeError(w, err)
		}
	})
}

// namespaceOptions contains the JSON of each option that is not null.
type namespaceOptions map[string]json.RawMessage

// readOptions reads a body with options, which may be empty. An option that is null counts as absent.
func readOptions(body io.Reader) (options namespaceOptions, nullDatabase bool, err error) {
	text, err := io.ReadAll(body)
	if err != nil {
		return nil, false, badRequest("reading the body: %v", err)
	}
	if len(text) > 0 && json.Unmarshal(text, &options) != nil {
		return nil, false, badRequest("the body is not a JSON object: send {} if there are no options")
	}
	nullDatabase = string(options["database"]) == "null"
	maps.DeleteFunc(options, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	return options, nullDatabase, nil
}

// createArguments converts the options of a new namespace. Some clients send all options, with their defaults.
func createArguments(options namespaceOptions) (o control.DatabaseOptions, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		switch value := options[name]; {
		case name == "max_db_size":
			o.MaxBytes, err = parseSize(value)
			if err != nil {
				return o, err
			}
		case (name == "shared_schema" || name == "allow_attach") && string(value) == "false":
		default:
			return o, badRequest("the option %.64q is not supported, and nothing was created: the only option is max_db_size", name)
		}
	}
	return o, nil
}

// parseSize parses a number of bytes, or a text with a unit.
func parseSize(value json.RawMessage) (bytes int64, err error) {
	var text string
	if err = json.Unmarshal(value, &text); err == nil {
		bytes, err = size.ParseDecimal(text)
	} else {
		err = json.Unmarshal(value, &bytes)
	}
	if err != nil || bytes <= 0 {
		return 0, badRequest(`max_db_size is %.64s: send a positive number of bytes, or a text such as "100MiB" or "1.5GiB"`, value)
	}
	return bytes, nil
}

// dropArguments checks the options for the deletion of a namespace.
func dropArguments(options namespaceOptions) (o control.DatabaseOptions, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if name != "keep_backup" {
			return o, badRequest("the option %.64q is not supported, and nothing was dropped: the only option is keep_backup", name)
		}
		if string(options[name]) != "true" {
			return o, badRequest("keep_backup must be true, and nothing was dropped: an archive keeps a dropped database for as long as all other data")
		}
	}
	return o, nil
}
