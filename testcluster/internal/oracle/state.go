package oracle

import (
	"strings"
)

// commonTables creates the tables that exist before a script begins. The table noise also creates sqlite_sequence.
const commonTables = `create table if not exists big as select printf('%.*c', 1100000, 'x') as v;
	create table if not exists noise(id integer primary key autoincrement, n unique); delete from noise`

// scriptObjects selects the objects that scripts create, without the shadow tables of their virtual tables.
const scriptObjects = "from sqlite_schema where name not in ('big', 'noise') and name not like 'sqlite%' and name not glob '[efr]_*'"

// table is a table that a script has created.
type table struct {
	name              string
	hasRowid, virtual bool
}

func (m *model) tables() (list []table) {
	for _, row := range m.must("select name, lower(sql) " + scriptObjects + " and type='table'") {
		definition := row[1].(string)
		list = append(list, table{row[0].(string), !strings.Contains(definition, "without rowid"), strings.HasPrefix(definition, "create virtual")})
	}
	return list
}

// contentQueries returns queries for the schema and for all tables of the model.
func (m *model) contentQueries() []string {
	queries := []string{
		"select name, sql " + scriptObjects, "select * from sqlite_sequence where name<>'noise'", "pragma user_version",
	}
	for _, t := range m.tables() {
		if t.name == "f" {
			queries = append(queries, "select rowid from f where f match 'red OR dog'") // reads the index of FTS5
		}
		if t.hasRowid {
			queries = append(queries, "select rowid, * from "+t.name)
		} else {
			queries = append(queries, "select * from "+t.name)
		}
	}
	return queries
}
