package main

import (
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

// A record of YCSB has ten fields of 100 bytes. The order of the keys is not that of the inserts.
const (
	ycsbRecords, ycsbFields = 20_000, 10
	keyFactor, keyModulus   = 100_003, 899_981
)

// ycsbTables returns the statements that create the records.
func ycsbTables() []string {
	columns := ""
	for i := range ycsbFields {
		columns += fmt.Sprintf(", field%d TEXT", i)
	}
	// No two neighbours have equal fields, which a driver could share.
	fields := strings.Repeat(", (100000 + i) || "+filler(94), ycsbFields)
	return []string{
		"CREATE TABLE usertable(ycsb_key VARCHAR(255) PRIMARY KEY" + columns + ")",
		fill("usertable", ycsbRecords, "'user' || (i * %d %% %d)%s", keyFactor, keyModulus, fields),
	}
}

// zipfSums contains the cumulative weights of the ranks, for YCSB's constant of 0.99.
var zipfSums = func() (sums []float64) {
	for rank, sum := 1.0, 0.0; rank <= ycsbRecords; rank++ {
		sum += math.Pow(rank, -0.99)
		sums = append(sums, sum)
	}
	return sums
}()

func popularKey(r *rand.Rand) string {
	rank, _ := slices.BinarySearch(zipfSums, r.Float64()*zipfSums[ycsbRecords-1])
	return fmt.Sprint("user", rank*7919%ycsbRecords*keyFactor%keyModulus) // popular records share no page
}

func newField(r *rand.Rand) string { return fmt.Sprintf("%-100d", r.Uint64()) }

// ycsbA reads a record, or as often updates a field.
func ycsbA(db *sql.DB, r *rand.Rand) error {
	if r.IntN(2) == 0 {
		return expectRows(db, 1, "SELECT * FROM usertable WHERE ycsb_key = $1", popularKey(r))
	}
	update := fmt.Sprintf("UPDATE usertable SET field%d = $1 WHERE ycsb_key = $2", r.IntN(ycsbFields))
	_, err := db.Exec(update, newField(r), popularKey(r))
	return err
}

// ycsbE scans up to 100 records, or in one of twenty cases inserts one.
func ycsbE(db *sql.DB, r *rand.Rand) error {
	if r.IntN(20) > 0 {
		const scan = "SELECT * FROM usertable WHERE ycsb_key >= $1 ORDER BY ycsb_key LIMIT $2"
		key := popularKey(r)
		records, err := collect(db.Query(scan, key, 1+r.IntN(100)))
		if err == nil && (len(records) == 0 || records[0].text(0) != key) {
			return fmt.Errorf("a scan does not begin at %s", key)
		}
		return err
	}
	args := []any{fmt.Sprint("user", r.Int64())}
	for range ycsbFields {
		args = append(args, newField(r))
	}
	_, err := db.Exec("INSERT INTO usertable VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)", args...)
	if err == nil {
		blended.Add(1)
	}
	return err
}
