package stateless

import (
	"context"
	"errors"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/sqltext"
)

// ChangedByDrop returns a table whose rows the DROP TABLE of another one would delete or change, or "". Only a drop of
// an execution version before 11 does that, which a cluster has during an upgrade and after `rsqld upgrade --back`.
func ChangedByDrop(ctx context.Context, conn *driver.Conn, table string) (child string, err error) {
	const references = `SELECT t.name, k."from"
		FROM builtin.pragma_table_list AS t, builtin.pragma_foreign_key_list(t.name) AS k
		WHERE t.type = 'table' AND k."table" = ?1 COLLATE NOCASE AND t.name <> ?1 COLLATE NOCASE
			AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') AND (SELECT * FROM builtin.pragma_foreign_keys)`
	child, err = firstReferring(ctx, conn, references, table)
	if err != nil || child == "" {
		return "", err
	}
	actedOn, err := explainActions(ctx, conn, "DROP TABLE main."+sqltext.QuoteName(table))
	if err != nil || len(actedOn) == 0 {
		return "", err
	}
	return child, nil
}

// explainActions returns the tables in which a statement may execute actions of foreign keys.
//
// SQLite compiles each action like a trigger without a name. So its program also shows those that REPLACE, an upsert or
// a trigger causes.
func explainActions(ctx context.Context, conn *driver.Conn, statement string) (tables []string, err error) {
	program, err := queryTexts(ctx, conn, "EXPLAIN "+sqltext.Skip(statement))
	if failed, is := errors.AsType[*driver.Error](err); is && (failed.Class == driver.ClassSQL || failed.Class == driver.ClassDenied) {
		return nil, nil // the statement itself fails with this error, and reports the right position
	}
	if err != nil {
		return nil, err
	}
	var roots []string
	inAction := false
	for i, instruction := range program {
		switch opcode, p2, p4 := instruction[1], instruction[3], instruction[5]; {
		case opcode == "Init":
			inAction = i > 0 && p4 == ""
		case opcode == "OpenWrite" && inAction:
			roots = append(roots, p2)
		}
	}
	if roots == nil {
		return nil, nil
	}
	trees, err := queryTexts(ctx, conn, "SELECT rootpage, name FROM sqlite_schema WHERE type = 'table'")
	for _, tree := range trees {
		if slices.Contains(roots, tree[0]) {
			tables = append(tables, tree[1])
		}
	}
	return tables, err
}
