package files

import (
	"bytes"
	"encoding/binary"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// A node of an R-tree is a blob of a fixed size in the table NAME_node. It has a header, whose last two bytes count the
// cells, and then the cells, each with an id and its coordinates. SQLite leaves a deleted cell behind the last one.
const nodeHeaderSize, cellIDSize, coordinateSize = 4, 8, 4

// ClearRTrees overwrites what follows the cells in each node of the R-trees of a copy. It leaves a tree that SQLite
// cannot open to the integrity check.
func ClearRTrees(conn *sqlite.Conn) error {
	type table struct{ name, module string }
	const virtual = "SELECT name, sql FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0"
	tables, err := model.QueryAll(conn, virtual, func(row *sqlite.Stmt) table {
		module, _ := sqltext.Module(row.ColumnText(1))
		return table{row.ColumnText(0), module}
	})
	if err != nil {
		return err
	}
	for _, t := range tables {
		switch t.module {
		case "rtree", "rtree_i32":
			err = clearRTree(conn, t.name)
		case "geopoly":
			err = clearNodes(conn, t.name, 4) // those of the bounding box
		}
		if err != nil && !model.Deterministic(err) {
			return err
		}
	}
	return nil
}

// clearRTree clears a tree whose columns are an id, the coordinates, and the auxiliary columns. NAME_rowid has the
// latter behind two columns of its own.
func clearRTree(conn *sqlite.Conn, name string) error {
	const count = `SELECT (SELECT count(*) - 1 FROM builtin.pragma_table_xinfo(?1, 'main')) -
		(SELECT count(*) - 2 FROM builtin.pragma_table_xinfo(?1 || '_rowid', 'main'))`
	return model.Query(conn, count, func(row *sqlite.Stmt) error {
		return clearNodes(conn, name, int(row.ColumnInt64(0)))
	}, name)
}

// clearNodes rewrites only the nodes that have remains, because the copy stores each page that changes.
func clearNodes(conn *sqlite.Conn, name string, coordinates int) error {
	nodes := "main." + sqltext.QuoteName(name+"_node")
	var node []byte
	return model.Query(conn, "SELECT nodeno, data FROM "+nodes, func(row *sqlite.Stmt) error {
		node = row.ColumnBytes(1, node[:0])
		if len(node) < nodeHeaderSize {
			return nil
		}
		cells := int(binary.BigEndian.Uint16(node[nodeHeaderSize-2:]))
		used := nodeHeaderSize + cells*(cellIDSize+coordinates*coordinateSize)
		if used >= len(bytes.TrimRight(node, "\x00")) {
			return nil
		}
		clear(node[used:])
		return model.Exec(conn, "UPDATE "+nodes+" SET data = ? WHERE nodeno = ?", node, row.ColumnInt64(0))
	})
}
