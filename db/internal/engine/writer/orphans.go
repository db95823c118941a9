package writer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/policy"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// An orphan is a row whose foreign key has no parent. SQLite does not count those of a table that a rebuild drops, see
// policy/rebuild.go, so the writer does. As in SQLite, those from before the transaction do not make it fail.

// noteOrphans precedes a DROP TABLE without foreign keys.
func (w *Writer) noteOrphans(parent string) (err error) {
	if _, isNoted := w.left.orphans[parent]; isNoted {
		return nil
	}
	if w.left.orphans == nil {
		w.left.orphans = make(map[string]int64)
	}
	w.left.orphans[parent], _, err = w.countOrphans(parent)
	return err
}

// noteCreation follows a change of the schema. A table that a rebuild creates again is not new.
func (w *Writer) noteCreation(f *policy.Analysis) {
	if _, isRebuilt := w.left.orphans[sqltext.FoldName(f.CreatedTable)]; !isRebuilt {
		w.Preparer.NewTables.Add(f)
	}
}

// checkOrphans returns an error if the rebuilds of a transaction have left new orphans.
func (w *Writer) checkOrphans() error {
	if len(w.left.orphans) == 0 {
		return nil
	}
	for _, parent := range slices.Sorted(maps.Keys(w.left.orphans)) {
		count, child, err := w.countOrphans(parent)
		if err != nil {
			return err
		}
		if count > w.left.orphans[parent] {
			return foreignKeyError(fmt.Sprintf(": rows of %s have lost their parents in the dropped table %s, so the "+
				"transaction was rolled back; give its name to a copy with these parents, delete the referring rows "+
				"first, or begin the session with PRAGMA foreign_keys=on (for ON DELETE actions) or off (to keep them)",
				sqltext.QuoteName(child), sqltext.QuoteName(parent)))
		}
	}
	return nil
}

// foreignKeyError returns SQLite's error for a violation, with details after its text.
func foreignKeyError(details string) error {
	return &sqlite.Error{
		Code: model.CodeForeignKey & 0xff, Extended: model.CodeForeignKey,
		Message: "FOREIGN KEY constraint failed" + details, Offset: -1,
	}
}

// orphanQueries returns, for each foreign key to the table ?1, its table and a query that counts its orphans. All
// referring rows count if the parent or one of its columns is missing. The unary plus leaves affinity and collation to
// the parent.
//
// PRAGMA foreign_key_check would fail without a unique index, which some tools create only after their transaction.
const orphanQueries = `SELECT s.name, format('SELECT count(*) FROM main."%w" AS c %s %s', s.name,
		iif(count(p.name) < count(*), 'WHERE', format(
			'LEFT JOIN main."%w" AS p ON (%s) = (%s) WHERE p."%w" IS NULL AND',
			?1, group_concat(format('p."%w"', p.name)), group_concat(format('+c."%w"', k."from")), min(p.name))),
		group_concat(format('c."%w" NOT NULL', k."from"), ' AND '))
	FROM main.sqlite_schema AS s CROSS JOIN builtin.pragma_foreign_key_list(s.name, 'main') AS k
	LEFT JOIN builtin.pragma_table_xinfo(coalesce(
			(SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage AND lower(name) = ?1), ''
		), 'main') AS p
		ON iif(k."to" IS NULL, p.pk = k.seq + 1, lower(p.name) = lower(k."to"))
	WHERE s.type = 'table' AND instr(lower(s.sql), 'references') AND lower(k."table") = ?1
	GROUP BY s.name, k.id ORDER BY s.name, k.id`

// countOrphans returns the number of orphans that refer to a table, and a table that has some.
func (w *Writer) countOrphans(parent string) (count int64, child string, err error) {
	type key struct{ child, query string }
	var keys []key
	err = w.Preparer.QueryDefinitions(orphanQueries, func(row *sqlite.Stmt) error {
		keys = append(keys, key{row.ColumnText(0), row.ColumnText(1)})
		return nil
	}, parent)
	for i := 0; err == nil && i < len(keys); i++ {
		err = w.runImplied(keys[i].query, func(row *sqlite.Stmt) {
			if n := row.ColumnInt64(0); n > 0 {
				count, child = count+n, cmp.Or(child, keys[i].child)
			}
		})
	}
	return count, child, err
}
