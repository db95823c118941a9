package main

import (
	"database/sql"
	"fmt"
)

// An attempt executes the statements of one transaction. After the first error it executes none and returns empty
// records, so a transaction needs no check after each statement.
type attempt struct {
	tx   *sql.Tx
	err  error
	work map[string]int // what the commit acknowledges
}

// A record is a row of a result. All values of an empty one are zero.
type record []any

func (r record) int(column int) int {
	if len(r) == 0 {
		return 0
	}
	return int(r[column].(int64))
}

func (r record) text(column int) string {
	if len(r) == 0 {
		return ""
	}
	return r[column].(string)
}

// fail ends the attempt, unless it has ended.
func (a *attempt) fail(err error) {
	if a.err == nil {
		a.err = err
	}
}

func (a *attempt) exec(statement string, args ...any) {
	if a.err == nil {
		_, a.err = a.tx.Exec(statement, args...)
	}
}

func (a *attempt) all(query string, args ...any) (records []record) {
	if a.err == nil {
		records, a.err = collect(a.tx.Query(query, args...))
	}
	return records
}

// one executes a query that must return one row.
func (a *attempt) one(query string, args ...any) record {
	records := a.all(query, args...)
	if len(records) != 1 {
		a.fail(fmt.Errorf("%d rows instead of one for %v: %s", len(records), args, query))
		return nil
	}
	return records[0]
}

// collect reads all rows of a query, given its results.
func collect(rows *sql.Rows, err error) ([]record, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	var records []record
	targets := make([]any, len(columns))
	for rows.Next() {
		r := make(record, len(columns))
		for i := range r {
			targets[i] = &r[i]
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		records = append(records, r)
	}
	return records, rows.Err()
}
