// Command older contains only execution version 1. Tests of upgrades use it as a release with an earlier SQLite.
package main

import (
	"os"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/engine"
	"github.com/rsqld/rsqld/deploy/program/previous"
	"github.com/rsqld/rsqld/shell/cli"
)

func main() {
	e := cli.OS()
	e.Configure = func(c *db.Config) { c.Versions = []engine.Version{previous.Version()} }
	os.Exit(cli.Main(e))
}
