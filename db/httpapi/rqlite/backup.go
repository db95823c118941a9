package rqlite

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode/utf8"
)

// maxTables is the number of patterns that the command dump takes.
const maxTables = 64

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
