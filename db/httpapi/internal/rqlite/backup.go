package rqlite

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/driver"
)

// maxTables is the number of patterns that the command dump takes.
const maxTables = 64

// backup sends the database as of one log index: as a SQLite file, or as SQL text.
func (c *call) backup() error {
	d := &download{call: c, media: "application/octet-stream", isCompressed: c.values.Has("compress")}
	local, isDump := c.values.Has("noleader"), false
	switch format := c.values.Get("fmt"); strings.ToLower(format) {
	case "", "binary", "delete":
		if c.values.Has("tables") {
			return badRequest(errors.New("tables requires fmt=sql"))
		}
	case "sql":
		isDump, d.media = true, "application/sql"
	default:
		return badRequest(fmt.Errorf("fmt %.40q is unknown: use binary, delete or sql", format))
	}
	var patterns []string
	escape := strings.NewReplacer(`\`, `\\`, "%", `\%`, "_", `\_`) // the command takes patterns
	tables := c.list("tables")
	if len(tables) > maxTables {
		return badRequest(fmt.Errorf("tables has %d names and may have %d: send several requests, or omit it to get all tables", len(tables), maxTables))
	}
	for _, table := range tables {
		if !utf8.ValidString(table) {
			return badRequest(fmt.Errorf("the name %.64q in tables is not valid UTF-8", table))
		}
		patterns = append(patterns, escape.Replace(table))
	}
	if len(tables) == 0 { // otherwise the dump fails in a database that lacks them
		if err := c.checkSelected(); err != nil {
			return err
		}
	}
	if isDump {
		return d.send(func(w io.Writer) (uint64, error) {
			index, err := c.admin().Dump(c.ctx, w, control.DumpOptions{Local: local, Tables: patterns})
			if lacksTable(err) {
				return 0, badRequest(err)
			}
			return index, err
		})
	}
	options := control.BackupOptions{Local: local, Quick: c.values.Has("quick")}
	if !d.isCompressed {
		d.hasLength, options.Progress = true, func(s control.BackupStage) { d.length = s.Bytes }
	}
	return d.send(func(w io.Writer) (uint64, error) { return c.admin().Backup(c.ctx, w, options) })
}

// lacksTable reports whether a dump has failed because a name selects no table. Its other errors of SQL mean damage.
func lacksTable(err error) bool {
	const sqliteError = 1
	failed, is := errors.AsType[*driver.Error](err)
	return is && failed.Class == driver.ClassSQL && failed.Code == sqliteError
}

// checkSelected refuses a backup or a restore that selects none of several databases. Its client may expect that it
// covers the whole cluster.
func (c *call) checkSelected() error {
	if selected, _ := c.Selection(c.request); selected || c.conn.Database() != driver.DefaultDatabase {
		return nil
	}
	databases, err := c.admin().Databases(c.ctx)
	if err != nil {
		return fmt.Errorf("listing the databases: %w", err)
	}
	if len(databases) > 1 {
		return badRequest(fmt.Errorf("the cluster has %d databases, and this request covers one: select it with a header "+
			"such as X-Namespace: default", len(databases)))
	}
	return nil
}
