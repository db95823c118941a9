// Moved adds a row with each of three drivers, and prints the rows that each one then finds. Its arguments are the name
// of a file, and a data source name of rsqld.
package main

import (
	"database/sql"
	"fmt"
	"log"
	"os"

	_ "github.com/mattn/go-sqlite3"
	_ "github.com/rsqld/rsqld/db/driver"
	_ "modernc.org/sqlite"
)

func main() {
	file, dsn := os.Args[1], os.Args[2]
	for _, source := range [][2]string{{"sqlite3", file}, {"sqlite", file}, {"rsqld", dsn}} {
		if err := visit(source[0], source[1]); err != nil {
			log.Fatalf("%s: %v", source[0], err)
		}
	}
}

func visit(driver, name string) error {
	db, err := sql.Open(driver, name)
	if err != nil {
		return err
	}
	defer db.Close()
	if _, err := db.Exec("create table if not exists visit(driver); insert into visit values(?)", driver); err != nil {
		return err
	}
	var visits string
	if err := db.QueryRow("select group_concat(driver order by rowid) from visit").Scan(&visits); err != nil {
		return err
	}
	fmt.Println(visits)
	return nil
}
