package dump

import (
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/internal/vector"
	"github.com/rsqld/rsqld/db/sqlite"
	"github.com/rsqld/rsqld/db/sqltext"
)

// libSQL keeps the graph of a vector index x in an ordinary table x_shadow, and the options of all of them in graphOptions. It
// leaves the index itself empty. rsqld searches without a graph. A graph that it kept would be many times as large as the vectors,
// and wrong after the next write.
const graphOptions, graphSuffix = "libsql_vector_meta_shadow", "_shadow"

// DropVectorGraphs converts the vector indexes in a database of libSQL: it drops the tables of their graphs, and fills the
// indexes. It returns a message for the user, which is empty if the database has no such tables.
func DropVectorGraphs(conn *sqlite.Conn) (message string, err error) {
	if has, err := exists(conn, graphOptions); err != nil || !has {
		return "", err
	}
	var indexes, tables []string
	err = query(conn, "SELECT sql FROM sqlite_schema WHERE type = 'index' ORDER BY name", func(row *sqlite.Stmt) error {
		if name, is := vectorIndex(row.ColumnText(0)); is {
			indexes = append(indexes, name)
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	for _, index := range indexes {
		tables = append(tables, index+graphSuffix)
		if err := conn.Exec("DROP TABLE IF EXISTS " + sqltext.QuoteName(index+graphSuffix) + "; REINDEX main." + sqltext.QuoteName(index)); err != nil {
			return "", fmt.Errorf("converting the vector index %q of libSQL: %w", index, err)
		}
	}
	message = "libSQL's own tables for vector indexes are left out, because a cluster searches exactly without them: "
	return message + strings.Join(append(tables, graphOptions), ", "), conn.Exec("DROP TABLE " + graphOptions)
}

// WithoutVectorGraphs returns a dump of libSQL without the statements that create and fill the tables which [DropVectorGraphs]
// drops. It does not change other scripts.
func WithoutVectorGraphs(script string) string {
	if !strings.Contains(script, graphOptions) {
		return script
	}
	omitted, created := map[string]bool{graphOptions: true}, false
	for statement := range sqltext.Statements(script) {
		if name, is := vectorIndex(statement); is {
			omitted[sqltext.FoldName(name)+graphSuffix] = true
		}
		created = created || sqltext.First(statement).Is("create") && filledTable(statement) == graphOptions
	}
	if !created {
		return script
	}
	var kept strings.Builder
	for statement := range sqltext.Statements(script) {
		if !omitted[filledTable(statement)] {
			kept.WriteString(statement)
		}
	}
	return kept.String()
}

// vectorIndex returns the name of the vector index that a statement creates.
func vectorIndex(statement string) (name string, is bool) {
	if _, is := vector.ParseIndex(statement); !is {
		return "", false
	}
	return sqltext.ParseHead(statement).Name, true
}

// filledTable returns the folded name of the table that a statement of a dump creates, indexes or inserts into, or an empty string.
func filledTable(statement string) (name string) {
	switch h := sqltext.ParseHead(statement); {
	case h.Verb.Is("insert"), h.Verb.Is("create") && h.Object.Is("table"):
		name = h.Name
	case h.Object.Is("index"):
		name = h.Table
	}
	return sqltext.FoldName(name)
}
