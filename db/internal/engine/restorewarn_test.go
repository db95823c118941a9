package engine

import (
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/restorefile"
)

// A restore warns of the actions that change rows, and names the setting of the database and the key of the data source name.
func TestRestoreWarnsOfActions(t *testing.T) {
	t.Parallel()
	for action, warns := range map[string]bool{
		"on delete cascade": true, "on delete set null": true, "on delete set default": true, "on delete restrict": false, "": false,
	} {
		file := foreign(t, nil, "create table p(id primary key); create table c(p references p "+action+")")
		_, warnings := restored(t, restorefile.RestoreOptions{Database: "shop"}, file)
		for _, part := range []string{"ON DELETE actions", "`rsqld set sql.foreign_keys.shop=off`",
			"foreign_keys=off to its data source name", "better-sqlite3 and node:sqlite have them on",
			"Go and Node.js"} {
			if strings.Contains(warnings, part) != warns {
				t.Errorf("%q: the warnings are %q; want %q in them: %t", action, warnings, part, warns)
			}
		}
	}
}
