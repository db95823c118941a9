package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
)

// An application is a mix of transactions that contend for the rows of its own tables.
type application struct {
	// tables returns the statements that create and fill the tables, given the type of a key that the system assigns.
	tables func(serialKey string) []string
	// operations are drawn like cards from a deck, so that even a short measurement has their proportions.
	operations []func(*terminal) error
	// conditions returns what must hold in the tables after the acknowledged work.
	conditions func(acknowledged map[string]int) []condition
}

var applications = map[string]application{
	"smallbank": smallBank, "read_write": readWrite, "tpcc": tpcc, "gorm": gorm, "queue": queue, "claim": claim,
}

// A condition is a query with the number that it must return.
type condition struct {
	query string
	want  int
	// isolated marks a condition that READ COMMITTED does not keep, because it loses updates.
	isolated bool
}

// verify returns an error unless the conditions hold. If the transactions may lose updates, it returns their number.
func verify(ask func(query string) (int64, error), conditions []condition, losesUpdates bool) (lost int, err error) {
	for _, c := range conditions {
		got, err := ask(c.query)
		switch {
		case err != nil:
			return 0, fmt.Errorf("%s: %w", c.query, err)
		case c.isolated && losesUpdates && int(got) <= c.want:
			lost += c.want - int(got)
		case int(got) != c.want:
			return 0, fmt.Errorf("the tables are inconsistent: %d instead of %d: %s", got, c.want, c.query)
		}
	}
	return lost, nil
}

// A deck deals all operations in a random order, again and again.
type deck struct {
	mu        sync.Mutex
	all, rest []func(*terminal) error
}

func (d *deck) draw(random *rand.Rand) func(*terminal) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.rest) == 0 {
		d.rest = slices.Clone(d.all)
		random.Shuffle(len(d.rest), func(i, j int) { d.rest[i], d.rest[j] = d.rest[j], d.rest[i] })
	}
	operation := d.rest[0]
	d.rest = d.rest[1:]
	return operation
}

func cards(n int, operation func(*terminal) error) []func(*terminal) error {
	return slices.Repeat([]func(*terminal) error{operation}, n)
}

// series begins a statement in which the table n has the values 0 to count-1 in its column i.
func series(count int) string {
	return fmt.Sprintf("WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < %d) ", count)
}

// fill returns a statement that inserts count rows. Their values are expressions of i, which counts from 0.
func fill(table string, count int, format string, args ...any) string {
	return series(count) + "INSERT INTO " + table + " SELECT " + fmt.Sprintf(format, args...) + " FROM n"
}

// filler returns a literal of a length.
func filler(length int) string { return "'" + strings.Repeat("x", length) + "'" }
