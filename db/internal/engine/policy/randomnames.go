package policy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/sqlite"
)

// SQLite names equal columns of a subquery or a view id, id:1, …, id:4, and gives further ones random numbers from the
// generator of the process. A number is random if neither the statement nor the schema contains it.

// firstRandom is the number that the first column with a random name gets instead.
const firstRandom = 5

// longNumber matches the end of a name that may be random, see numberedName.
var longNumber = regexp.MustCompile(`:[0-9]{5,}`)

// StableColumns is like Columns, but continues SQLite's consecutive numbers instead of its random ones.
func (p *Preparer) StableColumns(stmt *sqlite.Stmt) ([]model.Column, error) {
	list := Columns(stmt)
	if !slices.ContainsFunc(list, func(c model.Column) bool { return numberOf(c.Name) != "" }) {
		return list, nil
	}
	names := columnNames(stmt)
	err := p.renumber(names, stmt.SQL(), "")
	for i := range list {
		list[i].Name = names[i]
	}
	return list, err
}

// CheckRandomNames rejects the table that a CREATE TABLE AS has created if one of its columns has a random name.
func (p *Preparer) CheckRandomNames(stmt *sqlite.Stmt) error {
	f := &p.Analysis
	if f.CreatedTable == "" || !f.HasSelect || !model.IsolatedStatements.In(f.version) {
		return nil
	}
	var names []string
	pragma := fmt.Sprintf("PRAGMA %s.table_xinfo('%s')", f.CreatedIn, strings.ReplaceAll(f.CreatedTable, "'", "''"))
	err := p.QueryDefinitions(pragma, func(row *sqlite.Stmt) error {
		names = append(names, row.ColumnText(1))
		return nil
	})
	if err != nil {
		return err
	}
	stable := slices.Clone(names)
	if err := p.renumber(stable, stmt.SQL(), f.CreatedTable); err != nil || slices.Equal(names, stable) {
		return err
	}
	return model.NotSupported("create table as with a column whose name SQLite has made up",
		"the name is random; give each column its own by AS")
}

// renumber replaces the random numbers in names. It ignores the definition of the table created, unless that is empty.
func (p *Preparer) renumber(names []string, statement, created string) error {
	if !slices.ContainsFunc(names, func(name string) bool { return numberOf(name) != "" }) {
		return nil
	}
	written := make(map[string]bool)
	note := func(sql string) {
		for _, number := range longNumber.FindAllString(sql, -1) {
			written[number] = true
		}
	}
	note(statement)
	for _, database := range model.Schemas(p.Conn) {
		err := p.QueryDefinitions("SELECT name, sql FROM "+database+".sqlite_schema", func(row *sqlite.Stmt) error {
			if created == "" || database != p.Analysis.CreatedIn || row.ColumnText(0) != created {
				note(row.ColumnText(1))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	taken, renamed := make(map[string]bool), make(map[string]int)
	for _, name := range names {
		taken[name] = true
	}
	for i, name := range names {
		number := numberOf(name)
		if number == "" || written[number] {
			continue
		}
		for base := strings.TrimSuffix(name, number); taken[names[i]]; renamed[base]++ {
			names[i] = fmt.Sprintf("%s:%d", base, firstRandom+renamed[base])
		}
	}
	return nil
}

// numberOf returns the end of a name if it matches longNumber, and otherwise an empty string.
func numberOf(name string) string {
	colon := strings.LastIndexByte(name, ':')
	if colon < 0 || longNumber.FindString(name[colon:]) != name[colon:] {
		return ""
	}
	return name[colon:]
}

func columnNames(stmt *sqlite.Stmt) []string {
	names := make([]string, stmt.ColumnCount())
	for i := range names {
		names[i] = resultName(stmt, i)
	}
	return names
}
