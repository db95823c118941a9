package repl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/dump"
	"github.com/rsqld/rsqld/db/sqltext"
)

// tally counts what the executed requests of a load contain.
type tally struct {
	requests int
	loaded   int64 // rows
	sent     int64 // bytes of values
	// exists contains the created objects, and filled the number of rows of each table.
	exists map[objectName]bool
	filled map[string]int64
	// counters is set when the counters of AUTOINCREMENT are set.
	counters bool
}

func newTally() tally {
	return tally{exists: make(map[objectName]bool), filled: make(map[string]int64)}
}

// reportLoaded prints what the cluster contains after a load has failed.
func (x *sending) reportLoaded(failure error) {
	w, unknown := x.shell.Stderr, errors.Is(failure, driver.ErrOutcomeUnknown)
	switch {
	case x.requests == 0 && !unknown:
		fmt.Fprintf(w, "nothing of %s was loaded\n", x.name)
		return
	case x.atomic:
		fmt.Fprintf(w, "either all or nothing of %s was loaded: look for its tables before you load it again"+
			"; they can still appear later\n", x.name)
		return
	}
	var complete, incomplete, missing []string
	for _, t := range x.schema.Tables {
		switch have, all := x.filled[t.Name], x.counts[t.Name]; {
		case !x.exists[nameOf("table", t.Name)]:
			missing = append(missing, "table "+t.Name)
		case have == all:
			complete = append(complete, t.Name)
		default:
			incomplete = append(incomplete, fmt.Sprintf("%s (%s of %s)", t.Name, thousands(have), counted(all, "row")))
		}
	}
	rows := counted(x.loaded, "row")
	if unknown {
		rows = "at least " + rows
	}
	fmt.Fprintf(w, "%s of %s were loaded (complete tables: %s); drop its tables before you load it again\n", rows, x.name, listed(complete))
	fmt.Fprintf(w, "  incomplete tables: %s\n  not created: %s\n", listed(incomplete), listed(append(missing, x.missingObjects()...)))
	if unknown {
		fmt.Fprintln(w, "  the request that failed may have added to this")
	}
}

// missingObjects returns all that was not loaded, except for tables and rows.
func (x *sending) missingObjects() (missing []string) {
	for _, o := range slices.Concat(definitions("index", x.schema.Indexes), definitions("view", x.schema.Views), definitions("trigger", x.schema.Triggers)) {
		if !x.exists[nameOf(o.kind, o.name)] {
			missing = append(missing, o.kind+" "+o.name)
		}
	}
	if !x.counters {
		missing = append(missing, "any counters of AUTOINCREMENT")
	}
	if x.schema.UserVersion != 0 || x.schema.ApplicationID != 0 { // they are in the last request
		missing = append(missing, "user_version and application_id")
	}
	return missing
}

func listed(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return visibleText(strings.Join(names, ", "), "")
}

// verify looks for violated foreign keys in the tables that have any. It asks the cluster, because they may refer to its tables.
func (x *sending) verify(ctx context.Context) error {
	checked, clean := 0, true
	for _, t := range x.schema.Tables {
		keys, err := x.count("builtin.pragma_foreign_key_list(" + dump.QuoteText(t.Name) + ")")
		var broken int64
		if err == nil && keys > 0 {
			checked++
			const check = "SELECT count(*) FROM builtin.pragma_foreign_key_check(?1)"
			err = x.shell.query(ctx, "strong", func(row []any) { broken, _ = row[0].(int64) }, check, t.Name)
		}
		switch clean = clean && err == nil && broken == 0; {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			x.progress.warn("the foreign keys of table %s could not be checked: %v", t.Name, err)
		case broken > 0:
			x.progress.warn("table %s has %s with a broken foreign key: PRAGMA foreign_key_check(%s) lists them",
				t.Name, counted(broken, "row"), sqltext.QuoteName(t.Name))
		}
	}
	if checked > 0 && clean {
		x.progress.say(fmt.Sprintf("checked the foreign keys of %s: no violation", counted(checked, "table")))
	}
	return nil
}
