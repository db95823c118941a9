package standins

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

const endless = "SELECT value, zeroblob(1000) FROM generate_series(1, 1000000000)"

// The end of the program's context ends the rows with its own error, and adds no row that fails. The test uses the
// driver directly, because database/sql may close the rows before the driver notices.
func TestCancelledRowsEndAtOnce(t *testing.T) {
	conn, err := plain{name: startNode(t).name("")}.Connect(t.Context())
	harness.Must(t, err)
	defer func() { harness.Must(t, conn.Close()) }()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result, err := conn.(driver.QueryerContext).QueryContext(ctx, endless, nil)
	harness.Must(t, err)
	defer result.Close()
	rows := result.(driver.RowsColumnScanner)
	cancel()
	for err = rows.NextRow(); err == nil; err = rows.NextRow() {
		harness.Must(t, rows.ScanColumn(driver.ScanContext{}, 0, new(int)))
	}
	if err != context.Canceled {
		t.Errorf("the rows end with %v", err)
	}
}

// A program that checks Scan, but not Rows.Err, does not take the loss of its node for the end of its rows.
func TestScanReportsLostRows(t *testing.T) {
	node := startNode(t)
	pool := sql.OpenDB(plain{name: node.name("")})
	defer pool.Close()
	// scanAll continues after an error of Scan, and checks that the rows before it are the numbers from 1 on.
	scanAll := func(query string, afterFirst func()) (scanned int, failures []error, final error) {
		rows, err := pool.Query(query)
		harness.Must(t, err)
		defer rows.Close()
		for rows.Next() {
			var n int
			if err := rows.Scan(&n, new(sql.RawBytes)); err != nil {
				failures = append(failures, err)
			} else if scanned++; n != scanned {
				t.Fatalf("row %d has the number %d", scanned, n)
			} else if n == 1 {
				afterFirst()
			}
		}
		return scanned, failures, rows.Err()
	}

	const series = " FROM generate_series(1, 100000)"
	scanned, failures, err := scanAll("SELECT value, 0"+series, func() {})
	if scanned != 100_000 || failures != nil || err != nil {
		t.Errorf("a whole result has %d rows: %v, %v", scanned, failures, err)
	}
	_, failures, err = scanAll("SELECT value, abs(-9223372036854775807 - (value > 90000))"+series, func() {})
	if failures != nil || err == nil || !strings.Contains(err.Error(), "integer overflow") {
		t.Errorf("an error of the SQL must end the rows as on a file: %v, %v", failures, err)
	}
	// No memory would hold the endless result, so its first row also proves that Query does not receive all of it.
	left, err := pool.Query(endless)
	harness.Must(t, err)
	scanned, failures, err = scanAll(endless, node.abort)
	if len(failures) != 1 || err == nil || !errors.Is(failures[0], err) {
		t.Errorf("after %d rows and the loss of the node, Scan returns %v, and Err %v", scanned, failures, err)
	}
	for left.Next() && left.Scan(new(int), new([]byte)) == nil {
	}
	if closed := left.Close(); closed == nil || left.Err() == nil {
		t.Errorf("after a loop that ends at the error of Scan, Close returns %v, and Err %v", closed, left.Err())
	}
}
