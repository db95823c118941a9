package system

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/raft"
)

// clusterTables are the internal tables that describe the cluster, without their prefix.
var clusterTables = []string{"settings", "members", "authorities", "tokens", "users", "user_tokens"}

// copyRows copies the rows of an internal table in the order of its key.
func copyRows(to, from *sqlite.Conn, table string) error {
	defer model.Suspend(from).Resume()
	defer model.Suspend(to).Resume()
	columns, err := model.QueryInt(from, fmt.Sprintf("SELECT count(*) FROM builtin.pragma_table_info('%s')", table))
	if err != nil {
		return err
	}
	insert := fmt.Sprintf("INSERT OR REPLACE INTO %s VALUES (?%s)", table, strings.Repeat(", ?", int(columns)-1))
	return model.Query(from, fmt.Sprintf("SELECT * FROM %s ORDER BY 1", table), func(stmt *sqlite.Stmt) error {
		values := make([]any, columns)
		for i := range values {
			switch stmt.ColumnType(i) {
			case sqlite.Integer:
				values[i] = stmt.ColumnInt64(i)
			case sqlite.Text:
				values[i] = stmt.ColumnText(i)
			default:
				values[i] = stmt.ColumnBytes(i, nil)
			}
		}
		return model.Exec(to, insert, values...)
	})
}

// CopyFrom copies the tables that describe the cluster and the state of another database, except its upload. It also
// copies the stored results if withResults is set.
func (t *Tables) CopyFrom(from *Tables, withResults bool) error {
	names := slices.Clone(clusterTables)
	if withResults {
		names = append(names, "sessions", "results")
	}
	if from.State.HasCatalog() {
		if err := t.execAlter(stripComments(catalogSQL)); err != nil {
			return fmt.Errorf("creating the catalog: %w", err)
		}
		names = append(names, "databases")
	}
	for _, name := range names {
		if err := copyRows(t.Conn, from.Conn, model.InternalPrefix+"_"+name); err != nil {
			return fmt.Errorf("copying table %s_%s: %w", model.InternalPrefix, name, err)
		}
	}
	if err := t.storeExecution(from.State.Execution); err != nil {
		return err
	}
	t.State = from.State
	t.State.Upload, t.State.hasOrder = Upload{}, false
	return t.orderResults() // at the next entry, it would be a conflict for the other open transactions
}

// MakeNamed makes a new database a named one of a cluster, as of the entry that creates it.
func (t *Tables) MakeNamed(cluster [16]byte, entry raft.EntryID) error {
	t.State.Format, t.State.Cluster = CatalogFormat, cluster
	t.State.Base.Applied = entry
	t.State.Chain = model.Chain{Index: entry.Index, Hash: model.Mix(0, uint64(entry.Index))}
	return t.execAlter(stripComments(catalogSQL))
}
