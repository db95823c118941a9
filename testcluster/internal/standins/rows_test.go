package standins

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"log/slog"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/standin"
)

const endless = "SELECT value, zeroblob(1000) FROM generate_series(1, 1000000000)"

// startNode returns a connector for a new node, and a function that stops the node at once.
func startNode(t *testing.T) (connector driver.Connector, stop func()) {
	config := db.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	node, err := db.Open(t.Context(), config)
	check(t, err)
	stop = func() { check(t, node.Abort(context.Background())) }
	t.Cleanup(stop)
	cred := url.QueryEscape(filepath.Join(config.Data, "admin.pem"))
	name, err := standin.ParseName("rsqld://" + node.Address() + "/?cred=" + cred)
	check(t, err)
	return plain{name: name}, stop
}

// The end of the program's context ends the rows with its own error, and adds no row that fails. The test uses the
// driver directly, because database/sql may close the rows before the driver notices.
func TestCancelledRowsEndAtOnce(t *testing.T) {
	connector, _ := startNode(t)
	conn, err := connector.Connect(t.Context())
	check(t, err)
	defer func() { check(t, conn.Close()) }()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result, err := conn.(driver.QueryerContext).QueryContext(ctx, endless, nil)
	check(t, err)
	defer result.Close()
	rows := result.(driver.RowsColumnScanner)
	cancel()
	for err = rows.NextRow(); err == nil; err = rows.NextRow() {
		check(t, rows.ScanColumn(driver.ScanContext{}, 0, new(int)))
	}
	if err != context.Canceled {
		t.Errorf("the rows end with %v", err)
	}
}

// A program that checks Scan, but not Rows.Err, does not take the loss of its node for the end of its rows.
func TestScanReportsLostRows(t *testing.T) {
	connector, stop := startNode(t)
	pool := sql.OpenDB(connector)
	defer pool.Close()
	// scanAll continues after an error of Scan, and checks that the rows before it are the numbers from 1 on.
	scanAll := func(query string, afterFirst func()) (scanned int, failures []error, final error) {
		rows, err := pool.Query(query)
		check(t, err)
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
	check(t, err)
	scanned, failures, err = scanAll(endless, stop)
	if len(failures) != 1 || err == nil || !errors.Is(failures[0], err) {
		t.Errorf("after %d rows and the loss of the node, Scan returns %v, and Err %v", scanned, failures, err)
	}
	for left.Next() && left.Scan(new(int), new([]byte)) == nil {
	}
	if closed := left.Close(); closed == nil || left.Err() == nil {
		t.Errorf("after a loop that ends at the error of Scan, Close returns %v, and Err %v", closed, left.Err())
	}
}
