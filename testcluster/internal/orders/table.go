package orders

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

const (
	// A row has about this size in SQLite, with its entries in the indexes.
	rowBytes  = 580
	customers = 1_000_003
	// Each statement that fills the table adds this many rows.
	batchRows = 50_000

	// A note consists of this text, 160 hexadecimal digits, and the end of the JSON object.
	note = `{"currency":"EUR","channel":"web","shipping":{"method":"standard","country":"DE","gift":false},` +
		`"payment":{"kind":"card","captured":true},"items":[{"quantity":1,"unit":"piece"}],"ref":"`
)

// Rows returns the number of rows that fill a database of a size.
func Rows(gigabytes float64) int64 { return max(1, int64(gigabytes*1e9/rowBytes)) }

// key returns the key of the row with a number. It looks like a random UUID.
func key(i int64) string {
	x := (i*1103515245 + 12345) % 2147483647
	return fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", (x*x+i)%4294967291, x%65521, x%4093, x%4091, x*131071)
}

// A Dialect has the parts of SQL in which the systems differ.
type Dialect struct {
	series string // a table of the numbers i between two bounds
	key    string // what the function key returns, from its variables I and X
	digits string // of a note
}

var (
	SQLite = Dialect{
		series: "(with recursive n(i) as (select %d union all select i+1 from n where i < %d) select i from n)",
		key:    "printf('%08x-%04x-4%03x-8%03x-%012x', (X*X+I)%4294967291, X%65521, X%4093, X%4091, X*131071)",
		digits: "hex(randomblob(80))",
	}
	PostgreSQL = Dialect{
		series: "generate_series(%d::bigint, %d) n(i)",
		key: "lpad(to_hex((X*X+I)%4294967291), 8, '0') || '-' || lpad(to_hex(X%65521), 4, '0') || '-4' || " +
			"lpad(to_hex(X%4093), 3, '0') || '-8' || lpad(to_hex(X%4091), 3, '0') || '-' || " +
			"lpad(to_hex(X*131071), greatest(12, length(to_hex(X*131071))), '0')",
		digits: "repeat(md5(i::text), 5)",
	}
)

func (d Dialect) keyOf(number string) string {
	return strings.NewReplacer("X", "(("+number+"*1103515245+12345)%2147483647)", "I", number).Replace(d.key)
}

// Statements returns the statements that create the table. The indexes come last, because sorting is much faster than
// inserting at random places. So the key has a unique index, which is stored like that of a primary key.
func (d Dialect) Statements(rows int64) []string {
	const columns = "id text not null, customer text, created bigint, status integer, amount integer, note text"
	all := []string{"create table orders(" + columns + ")"}
	values := fmt.Sprintf(`%s, %s, 1700000000000+i, 2, 1000+i%%30000, '%s' || %s || '"}'`,
		d.keyOf("i"), d.keyOf(fmt.Sprintf("(i%%%d)", customers)), note, d.digits)
	for first := int64(1); first <= rows; first += batchRows {
		series := fmt.Sprintf(d.series, first, min(first+batchRows-1, rows))
		all = append(all, "insert into orders select "+values+" from "+series)
	}
	return append(all, "create unique index by_id on orders(id)",
		"create index by_customer on orders(customer, created)", "create index by_time on orders(created)")
}

// Count is the query for the number of rows.
const Count = "select count(*) from orders"

// Read reads one of the first rows by its key.
func Read(db *sql.DB, rows int64) error {
	return db.QueryRow("select note from orders where id = $1", key(1+rand.N(rows))).Scan(new(string))
}

// Write updates one of the first rows or inserts a row, with equal probability. It returns the number of new rows.
func Write(db *sql.DB, rows int64) (inserted int64, err error) {
	if rand.N(2) == 0 {
		return 0, changeOne(db, "update orders set status = $1, amount = $2 where id = $3",
			2+rand.N(5), 1000+rand.N(30000), key(1+rand.N(rows)))
	}
	text := []byte(note)
	for range 10 {
		text = fmt.Appendf(text, "%016X", rand.Uint64())
	}
	id := fmt.Sprintf("%08x-%04x-4000-9000-%012x", rand.Uint32(), rand.N(1<<16), rand.N(int64(1)<<48))
	err = changeOne(db, "insert into orders(id, customer, created, status, amount, note) values($1, $2, $3, 2, $4, $5)",
		id, key(rand.N(int64(customers))), time.Now().UnixMilli(), 1000+rand.N(30000), string(text)+`"}`)
	if err != nil {
		return 0, err
	}
	return 1, nil
}

func changeOne(db *sql.DB, statement string, args ...any) error {
	result, err := db.Exec(statement, args...)
	if err != nil {
		return err
	}
	changed, err := result.RowsAffected()
	if err == nil && changed != 1 {
		return fmt.Errorf("%q has changed %d rows instead of one", statement, changed)
	}
	return err
}
