package restore

import (
	"fmt"

	"github.com/rsqld/rsqld/db/internal/engine/model"
)

// CheckActions returns an error unless a setting in the status of a node decides whether the ON DELETE actions of
// another program's file run in a database. A file does not record that, and a program that has run without them would
// lose rows. The value "on" for the whole cluster decides nothing, because it is the default.
func CheckActions(status map[string]string, database string) error {
	own := model.ForeignKeysSetting(database)
	if status["setting."+own] != "" || status["setting."+model.SettingForeignKeys] == "off" {
		return nil
	}
	return fmt.Errorf("nothing was changed, because the ON DELETE actions of the file would run here, also for "+
		"REPLACE, and the cluster's operator has not decided that: for a program that has run with foreign keys on, "+
		"run `rsqld set %s=on`; for one with them off, the default of SQLite, Python and rqlite, "+
		"run `rsqld set %[1]s=off`, and restore again", own)
}
