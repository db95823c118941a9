package repl

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// TestLargeRequests proves what an import promises, with requests of many INSERTs.
func TestLargeRequests(t *testing.T) {
	withLoadedNode(t, func(n *loadedNode) {
		const rows = 25_000
		client, file := n.open("named"), " '"+keyedFile(n.T, rows, 50)+"' t"
		largest := 0
		// begin creates the table, and lets fail decide about each request with at least 8 INSERTs.
		begin := func(setup string, fail func(driver.Request) error) {
			client.before, largest = nil, 0
			n.run(client, keyedTable+setup)
			client.before = func(request driver.Request) error {
				if largest = max(largest, len(request.Statements)); fail == nil || len(request.Statements) < 8 {
					return nil
				}
				return fail(request)
			}
		}
		hasFirst := func(want int64) {
			n.Helper()
			got := n.number(client, "SELECT iif(count(*) = max(id), count(*), -1) FROM t WHERE k > ''")
			if got != want {
				n.Errorf("the table has the first %d rows, want %d", got, want)
			}
		}
		says := func(said string, texts ...string) {
			n.Helper()
			for _, text := range texts {
				if !strings.Contains(said, text) || largest < 8 {
					n.Errorf("with up to %d INSERTs the shell says %q, want %q", largest, said, text)
				}
			}
		}

		begin("INSERT INTO t(id) VALUES(20123)", nil)
		said, _ := n.try(client, ".import"+file)
		says(said, "keyed.csv:20124: ", "UNIQUE", "continue with --skip 20123")
		hasFirst(20_122)
		n.run(client, "DELETE FROM t WHERE k IS NULL;\n.import --skip 20123"+file)
		hasFirst(rows)

		begin("CREATE TRIGGER g BEFORE INSERT ON t WHEN new.id = 20123 BEGIN SELECT RAISE(IGNORE); END", nil)
		says(n.run(client, ".import"+file), "has ignored 1 of 25,000 rows", "in lines 20002 to 20501")

		for _, class := range []driver.Class{driver.ClassTooLarge, driver.ClassBusy, driver.ClassDiskFull} {
			begin("", func(driver.Request) error { return &driver.Error{Class: class, Offset: -1} })
			says(n.run(client, ".import"+file), "imported 25,000 rows")
			hasFirst(rows)
		}

		begin("", func(request driver.Request) error {
			n.check(Execute(n.Context(), client.Session, request, nil))
			return &driver.Error{Class: driver.ClassExecuted}
		})
		says(n.run(client, ".import"+file), "imported 25,000 rows")
		hasFirst(rows)

		var doubtful int64
		begin("", func(request driver.Request) error {
			doubtful = int64(len(request.Statements) * importRows)
			return &driver.Error{Class: driver.ClassOutcomeUnknown, Offset: -1}
		})
		said, _ = n.try(client, ".import"+file)
		have := n.number(client, "SELECT count(*) FROM t")
		hasFirst(have)
		says(said, fmt.Sprintf("up to line %d, may have been loaded too: if so, continue with --skip %[1]d, "+
			"otherwise with --skip %d", have+doubtful+1, have+1))

		// Only a writer of the same database keeps the requests small.
		for database, grows := range map[string]bool{"named": false, "default": true} {
			other := n.open(database)
			n.run(other, "CREATE TABLE other(x)")
			begin("", nil)
			client.before = func(request driver.Request) error {
				largest = max(largest, len(request.Statements))
				return Execute(n.Context(), other, driver.Request{SQL: "INSERT INTO other VALUES(1)"}, nil)
			}
			if n.run(client, ".import"+file); (largest > 0) != grows {
				n.Errorf("beside a writer in %s, a request has up to %d INSERTs", database, largest)
			}
			hasFirst(rows)
		}
	})
}

// A dump in parts has its rows in large requests, and then its indexes.
func TestDumpInLargeRequests(t *testing.T) {
	inParts(t)
	withLoadedNode(t, func(n *loadedNode) {
		var dump strings.Builder
		dump.WriteString("CREATE TABLE t(k UNIQUE, n);\nCREATE INDEX by_n ON t(n);\n")
		for i := range 2 * fewRows {
			fmt.Fprintf(&dump, "INSERT INTO t VALUES('%d',%d);\n", i*7919%20_011, i)
		}
		client, largest, last := n.open("named"), 0, ""
		client.before = func(request driver.Request) error {
			if largest = max(largest, len(request.Statements)); !request.ReadOnly {
				last = request.SQL
			}
			return nil
		}
		said := n.run(client, frame(dump.String()))
		if !strings.Contains(said, "loaded 20,000 rows") || largest < 8 || !strings.HasPrefix(last, "CREATE INDEX") {
			n.Errorf("the requests have up to %d INSERTs, and the last one is %.40q: %s", largest, last, said)
		}
		got := n.number(client, "SELECT count(*) FROM t WHERE rowid = n + 1 AND k = '' || (n * 7919 % 20011)")
		if got != 20_000 {
			n.Errorf("%d rows are right", got)
		}
	})
}

// An import stores what the columns make of the texts of its numbers. The trigger of a view gets these texts.
func TestImportedNumbers(t *testing.T) {
	withLoadedNode(t, func(n *loadedNode) {
		literals := strings.Fields("0 -0 -0.0 +7 01234 1.50 3.0 .5 5. -12.125 " +
			"123456789012345 0.00000000000001 1234567.0")
		random := seededReals(2000)
		const columns = "(i INTEGER, r REAL, n NUMERIC, d DECIMAL(9,2), s TEXT)"
		script, text := "CREATE TABLE got"+columns+"; CREATE TABLE want"+columns+`; CREATE TABLE raw(i, r);
			CREATE VIEW v AS SELECT * FROM got;
			CREATE TRIGGER g INSTEAD OF INSERT ON v BEGIN INSERT INTO raw VALUES(new.i, new.r); END;
			INSERT INTO want VALUES`, "i,r,n,d,s\n"
		for _, literal := range append(literals, random...) {
			text += strings.Repeat(literal+",", 4) + literal + "\n"
			script += fmt.Sprintf("('%s','%[1]s','%[1]s','%[1]s','%[1]s'),", literal)
		}
		client, file := n.open("default"), writeFile(n.T, n.TempDir(), "numbers.csv", text)
		n.run(client, strings.TrimSuffix(script, ","))
		numbers := 0
		client.before = func(request driver.Request) error {
			for _, arg := range request.Args {
				if _, is := arg.(float64); is {
					numbers++
				}
			}
			return nil
		}
		n.run(client, ".import --decimal point '"+file+"' got\n.import --decimal point '"+file+"' v")
		const all = "SELECT quote(i), quote(r), quote(n), quote(d), quote(s), atan2(r, -1) FROM "
		if n.run(client, all+"got") != n.run(client, all+"want") || numbers < 4*len(random) {
			n.Errorf("the values differ, of which %d were sent as reals", numbers)
		}
		const kept = "SELECT count(*) FROM raw JOIN want ON raw.rowid = want.rowid WHERE " +
			"typeof(raw.i) = 'text' AND raw.i = s AND raw.r = s"
		if got := n.number(client, kept); got != int64(len(literals)+len(random)) {
			n.Errorf("the trigger gets %d texts", got)
		}
	})
}

// seededReals returns literals with a point and up to 15 digits.
func seededReals(count int) (literals []string) {
	random := rand.New(rand.NewPCG(1, 1))
	for range count {
		digits := fmt.Sprint(10 + random.Int64N(1e15-10)>>random.IntN(40))
		point := 1 + random.IntN(len(digits)-1)
		literals = append(literals, digits[:point]+"."+digits[point:])
	}
	return literals
}

// A time limit makes the requests smaller, but an operator's cancellation ends the load.
func TestCancelledRequestIsNotRepeated(t *testing.T) {
	for message, want := range map[string]bool{
		"interrupted: cancelled by the client":               false,
		"interrupted: the transaction was open for too long": true,
	} {
		if got := smallerMaySucceed(&driver.Error{Class: driver.ClassCancelled, Message: message}); got != want {
			t.Errorf("%q is repeated: %t", message, got)
		}
	}
}
