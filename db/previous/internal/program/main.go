// Command program is rsqld after an update of SQLite, for TestUpgradeSQLite.
package main

import (
	"os"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/previous"
	"github.com/rsqld/rsqld/shell/cli"
)

func main() {
	e := cli.OS()
	e.Configure = func(c *db.Config) { c.Versions = previous.Versions() }
	os.Exit(cli.Main(e))
}
