package standin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	rsqld "github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// pragmas contains the settings of a connection that a node does not keep.
type pragmas struct {
	// busyMs is the value of busy_timeout that the program reads.
	busyMs    int
	queryOnly bool
	// defersKeys is set if defer_foreign_keys was turned on for a transaction that has not executed a statement yet.
	// A cluster keeps this itself only from execution version 5 on.
	defersKeys bool
}

// intercept executes the pragmas busy_timeout, schema_version and query_only, and returns a statement that has their
// result. It returns any other statement unchanged.
func (p *pragmas) intercept(session *rsqld.Conn, statement string) string {
	switch name, value := parsePragma(statement); {
	case name == "busy_timeout":
		if value != "" {
			ms, _ := strconv.ParseInt(value, 10, 32) // SQLite takes anything else for 0
			p.busyMs = int(max(ms, 0))
			session.SetBusyTimeout(time.Duration(p.busyMs) * time.Millisecond)
		}
		return fmt.Sprintf("SELECT %d AS timeout", p.busyMs)
	case name == "schema_version" && value == "" && !strings.Contains(sqltext.FoldName(statement), "temp"):
		// The node also counts its own tables, but programs recognize a new database by 0.
		return "SELECT schema_version * EXISTS (SELECT 1 FROM sqlite_schema) AS schema_version " +
			"FROM builtin.pragma_schema_version"
	case name == "query_only" && value == "":
		return fmt.Sprintf("SELECT %t AS query_only", p.queryOnly)
	case name == "query_only":
		p.queryOnly = isOn(value)
		return "PRAGMA query_only=off" // the value of the node, which returns no rows
	case session.Transaction() != rsqld.TxNone:
	case name == "defer_foreign_keys" && value != "":
		p.defersKeys = isOn(value)
	case name == "" && !sqltext.ParseControl(statement).Begins():
		p.defersKeys = false // the statement is the next transaction
	}
	return statement
}

// deferKeys applies a defer_foreign_keys from before the open transaction.
func (p *pragmas) deferKeys(ctx context.Context, session *rsqld.Conn) error {
	if !p.defersKeys || session.Transaction() == rsqld.TxNone {
		return nil
	}
	p.defersKeys = false
	results, err := session.Execute(ctx, rsqld.Request{SQL: "PRAGMA defer_foreign_keys=on"})
	if err != nil {
		return err
	}
	return results.Close()
}

// TurnsOn reports whether a boolean pragma is on after some pragmas, which lack the word PRAGMA.
func TurnsOn(pragmas []string, wanted string) (on bool) {
	for _, pragma := range pragmas {
		if name, value := parsePragma("PRAGMA " + pragma); name == wanted && value != "" {
			on = isOn(value)
		}
	}
	return on
}

func isOn(value string) bool {
	number, _ := strconv.Atoi(value)
	return number > 0 || slices.Contains(onTexts, value)
}

// parsePragma returns the name and the value of a PRAGMA in lower case. Both are empty for another statement.
func parsePragma(statement string) (name, value string) {
	s := sqltext.NewScanner(statement)
	if !s.Take("pragma") {
		return "", ""
	}
	first, next := s.Next(), s.Next()
	if next.Text == "." {
		first, next = s.Next(), s.Next()
	}
	name, _ = first.Name()
	if next.Text == "=" || next.Text == "(" {
		given := s.Next()
		if given.Text == "+" {
			given = s.Next()
		}
		var isName bool
		if value, isName = given.Name(); !isName {
			value = given.Text
		}
	}
	return sqltext.FoldName(name), sqltext.FoldName(value)
}
