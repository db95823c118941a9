package db

import (
	"fmt"
	"path/filepath"

	"github.com/rsqld/rsqld/db/internal/engine/files"
	"github.com/rsqld/rsqld/db/internal/node/incident"
)

// reportUnknown records an incident for each database that this start, an earlier one or a command has set aside.
func (n *Node) reportUnknown() error {
	all, err := files.ListUnknown(n.dir.File("db"))
	for _, u := range all {
		remedy := "look whether you need its files, and delete the directory"
		if u.File != "" {
			remedy = fmt.Sprintf("to get the rows back, run `rsqld database create NAME` and `rsqld restore %s "+
				"--database NAME` on that machine, with a new cluster if this one does not work; then delete the "+
				"directory", u.File)
		}
		n.incidents.Record(incident.Event{
			Kind: incident.UnknownDatabase, Key: fmt.Sprint(n.self.Node, " ", filepath.Base(u.Path)), Node: n.self.Name,
			Text: fmt.Sprintf("has found a database that its other files do not explain, and has moved it to %s",
				u.Path),
			Remedy: remedy,
		})
	}
	return err
}
