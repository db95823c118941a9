package process

import (
	"fmt"
	"strconv"
	"strings"
)

// listForm is a way to store lists of numbers in a database. The forms test different parts of the database.
type listForm struct {
	name string
	// lists is the number of lists in use at the same time. values is the number of values per list before the next
	// lists are used.
	lists, values int64
	// share is the percentage of operations on lists of this form.
	share int
	// read is an SQL expression that returns the numbers of list %[1]d as text.
	read string
	// append contains the SQL statements that append the number %[2]d to list %[1]d. The last one returns the list or
	// NULL, and %[3]s.
	append string
}

// epochs is an SQL expression that returns the content of the table epoch. Each restore adds a number to it. Every
// operation reads it, because the lists after a restore count as new lists.
const epochs = "(select group_concat(n, ' ') from (select n from epoch order by n))"

var listForms = []listForm{
	{name: "text", lists: 4, values: 30, share: 45,
		read:   "(select v from list where k = %[1]d)",
		append: "insert into list values(%[1]d, '%[2]d') on conflict(k) do update set v = v || ' ' || excluded.v returning v, %[3]s"},
	{name: "rows", lists: 4, values: 30, share: 45,
		read:   "(select group_concat(v, ' ') from (select v from element where k = %[1]d order by place))",
		append: "insert into element(k, v, place) values(%[1]d, %[2]d, (select count(*) from element where k = %[1]d)) returning null, %[3]s"},
	{name: "columns", lists: 2, values: 50, share: 10,
		read:   "(select sql from sqlite_schema where name = 'c%[1]d')",
		append: "create table if not exists c%[1]d(id); alter table c%[1]d add column v%[2]d; select null, %[3]s"},
}

// listSchema creates the tables. The row with the ID 0 causes conflicts for failing inserts. Elements have a place in their
// list, because the IDs of concurrent transactions are not in the order of their commits.
const listSchema = `
create table epoch(n integer primary key);
create table list(k integer primary key, v text);
create table element(id integer primary key, k integer, v integer, place integer);
create index element_k on element(k);
insert into element values(0, -1, -1, 0);
insert into epoch values(1)`

// allLists returns the name of each list and its content as text. The epochs are the list "epoch".
const allLists = `
select 'epoch', group_concat(n, ' ') from (select n from epoch order by n)
union all select 'text' || k, v from list
union all select 'rows' || k, group_concat(v, ' ') from (select k, v from element where id > 0 order by k, place) group by k
union all select 'columns' || substr(name, 2), sql from sqlite_schema where name glob 'c[0-9]*'`

// appendStatements returns the SQL that appends a value to a list.
func (f listForm) appendStatements(list, value int64) string {
	return fmt.Sprintf(f.append, list, value, epochs)
}

func (f listForm) readStatement(list int64) string {
	return "select " + fmt.Sprintf(f.read, list) + ", " + epochs
}

// parseList parses the text of a list. The values are its words, or the numbers in the column names of a table.
func parseList(text any) (values []int64, err error) {
	if text == nil {
		return nil, nil
	}
	words, isText := text.(string)
	if !isText {
		return nil, fmt.Errorf("%v is not text", text)
	}
	if columns, isTable := strings.CutPrefix(words, "CREATE TABLE "); isTable {
		_, columns, _ = strings.Cut(columns, "(id")
		words = strings.NewReplacer(", v", " ", ")", "").Replace(columns)
	}
	for word := range strings.FieldsSeq(words) {
		value, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%q is not a list: %w", text, err)
		}
		values = append(values, value)
	}
	return values, nil
}
