package main

import (
	"database/sql"
	"fmt"
	"log"
	"slices"
	"time"
)

// printRates compares one client of each driver with one of the driver rsqld, which the stand-ins register too. The three take
// turns, and the result is the median of the ratios.
func printRates(dsn string) {
	const rounds, turn = 41, 50 * time.Millisecond
	names, pools := []string{"rsqld", "sqlite3", "sqlite"}, make(map[string]*sql.DB)
	for _, name := range names {
		db, err := sql.Open(name, dsn)
		check(err)
		pools[name] = db
	}
	_, err := pools["rsqld"].Exec(schema)
	check(err)
	for workload, do := range map[string]func(*sql.DB) error{
		"read": func(db *sql.DB) error {
			return db.QueryRow("SELECT name, n FROM t WHERE id = ?", 1).Scan(new(string), new(int))
		},
		"write": func(db *sql.DB) error {
			_, err := db.Exec("UPDATE t SET n = n + ? WHERE id = ?", 1, 2)
			return err
		},
	} {
		ratios := make(map[string][]float64)
		for round := range rounds {
			rates := make(map[string]float64)
			for i := range names {
				name, count, began := names[(round+i)%len(names)], 0.0, time.Now()
				for ; time.Since(began) < turn; count++ {
					check(do(pools[name]))
				}
				rates[name] = count / time.Since(began).Seconds()
			}
			for _, name := range names[1:] {
				ratios[name] = append(ratios[name], rates[name]/rates["rsqld"])
			}
		}
		for _, name := range names[1:] {
			slices.Sort(ratios[name])
			fmt.Printf("figure=standin driver=%s workload=%s ratio=%.2f\n", name, workload, ratios[name][rounds/2])
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
