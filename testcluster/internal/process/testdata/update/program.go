// This is the program of a release that has updated SQLite.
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
