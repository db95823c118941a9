package rqlite

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/rsqld/rsqld/db/driver"
)

// maxTables is the number of patterns that the command dump takes.
const maxTables = 64

// maxOmitted is the number of names in the header of a backup. Proxies limit a header to as little as 4 KiB.
const maxOmitted = 20

// backup sends the database as of one log index: as a SQLite file, or as SQL text.
func (c *call) backup() error {
	verb, media := "backup", "application/octet-stream"
	switch format := c.values.Get("fmt"); format {
	case "", "binary", "delete":
		if c.values.Has("tables") {
			return badRequest(errors.New("tables requires fmt=sql"))
		}
	case "sql":
		verb, media = "dump", "application/sql"
	default:
		return badRequest(fmt.Errorf("fmt %.40q is unknown: use binary, delete or sql", format))
	}
	args := []string{""}
	if c.values.Has("noleader") {
		args[0] = "local"
	}
	if verb == "backup" && c.values.Has("quick") {
		args = append(args, "quick")
	}
	escape := strings.NewReplacer(`\`, `\\`, "%", `\%`, "_", `\_`) // the command takes patterns
	tables := c.list("tables")
	if len(tables) > maxTables {
		return badRequest(fmt.Errorf("tables has %d names and may have %d: send several requests, or omit it to get all tables", len(tables), maxTables))
	}
	for _, table := range tables {
		if !utf8.ValidString(table) {
			return badRequest(fmt.Errorf("the name %.64q in tables is not valid UTF-8", table))
		}
		args = append(args, escape.Replace(table))
	}
	if err := c.nameOmitted(); err != nil {
		return err
	}
	results, err := c.conn.Control(c.ctx, verb, args...)
	if err != nil {
		return err
	}
	defer results.Close()
	// The first result reports the progress of the copy, the second one contains its pieces.
	for range 2 {
		if !results.NextResult() {
			return errors.Join(results.Err(), c.ctx.Err())
		}
	}
	c.Header().Set("Content-Type", media)
	var out io.Writer = c
	finish := func() error { return nil }
	if c.values.Has("compress") {
		compressed := gzip.NewWriter(c)
		out, finish = compressed, compressed.Close
	}
	for err == nil && results.Next() {
		piece, _ := results.Row()[0].([]byte)
		_, err = out.Write(piece)
	}
	if err = errors.Join(err, results.Err()); err == nil {
		err = finish()
	}
	if err != nil {
		c.Logger.Warn("sending a backup over HTTP", "err", err)
		panic(http.ErrAbortHandler) // the client must notice that the backup is incomplete
	}
	return nil
}

// nameOmitted tells a client that has selected no database which ones its backup does not contain.
func (c *call) nameOmitted() error {
	if c.request.Header.Get("X-Namespace") != "" || c.conn.Database() != driver.DefaultDatabase {
		return nil
	}
	rows, err := c.ask("databases")
	if err != nil {
		return fmt.Errorf("listing the databases: %w", err)
	}
	var names []string
	for _, row := range rows {
		if name := fmt.Sprint(row[0]); name != driver.DefaultDatabase {
			names = append(names, name)
		}
	}
	if more := len(names) - maxOmitted; more > 0 {
		names = append(names[:maxOmitted], fmt.Sprintf("and %d more", more))
	}
	if len(names) > 0 {
		c.Header().Set("X-Rsqld-Omitted-Databases", strings.Join(names, ", "))
	}
	return nil
}
