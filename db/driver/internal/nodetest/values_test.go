package nodetest

import (
	"database/sql"
	sqldriver "database/sql/driver"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// keptValues is a Scanner that keeps its arguments without a copy.
type keptValues []any

func (k *keptValues) Scan(value any) error {
	*k = append(*k, value)
	return nil
}

// keepers return the values of a query with two columns, without copying them. The drop-in replacements, the shell
// and the proxy use Results.
var keepers = map[string]func(*testing.T, *sql.Conn, string) keptValues{
	"Scanner and RawBytes": func(t *testing.T, conn *sql.Conn, query string) (kept keptValues) {
		rows, err := conn.QueryContext(t.Context(), query)
		must(t, err)
		for rows.Next() {
			var raw sql.RawBytes
			must(t, rows.Scan(&kept, &raw))
			kept = append(kept, []byte(raw))
		}
		must(t, rows.Err())
		return kept
	},
	"buffered by another request": func(t *testing.T, conn *sql.Conn, query string) (kept keptValues) {
		rows, err := conn.QueryContext(t.Context(), query)
		must(t, err)
		for rows.Next() {
			if len(kept) == 0 {
				must(t, conn.QueryRowContext(t.Context(), "select zeroblob(100000)").Scan(new(any)))
			}
			must(t, rows.Scan(&kept, &kept))
		}
		must(t, rows.Err())
		return kept
	},
	"driver.Rows": func(t *testing.T, conn *sql.Conn, query string) (kept keptValues) {
		must(t, conn.Raw(func(raw any) error {
			rows, err := raw.(sqldriver.QueryerContext).QueryContext(t.Context(), query, nil)
			must(t, err)
			for row := make([]sqldriver.Value, 2); ; kept = append(kept, row[0], row[1]) {
				err := rows.Next(row)
				if err == io.EOF {
					return rows.Close()
				}
				must(t, err)
			}
		}))
		return kept
	},
	"Results": func(t *testing.T, conn *sql.Conn, query string) (kept keptValues) {
		must(t, conn.Raw(func(raw any) error {
			results, err := raw.(*driver.Conn).Execute(t.Context(), driver.Request{SQL: query})
			must(t, err)
			for results.NextResult(); results.Next(); {
				kept = append(kept, results.Row()...)
			}
			return results.Close()
		}))
		return kept
	},
}

// The driver reuses the buffers of frames. No value that it has returned may refer to one.
func TestReturnedValuesNeverChange(t *testing.T) {
	const query = `with recursive n(i) as (select 0 union all select i + 1 from n limit %d)
		select v, cast(v as blob) from (select printf('%%.*c', %d, char(%d + i %% 26)) as v from n)`
	ways(t, func(t *testing.T, pool *sql.DB) {
		conn, err := pool.Conn(t.Context())
		must(t, err)
		defer conn.Close()
		for name, keep := range keepers {
			// The rows with the last size fill a buffer whose capacity qualifies it for reuse.
			for size, count := range map[int]int{127: 100, 128: 600, 70_000: 2, 1<<18 - 10: 2} {
				kept := keep(t, conn, fmt.Sprintf(query, count, size, 'a'))
				keep(t, conn, fmt.Sprintf(query, count, size, 'A'))
				if len(kept) != 2*count {
					t.Errorf("%s: %d values in %d rows", name, len(kept), count)
				}
				for i, value := range kept {
					if fmt.Sprintf("%s", value) != strings.Repeat(string(rune('a'+i/2%26)), size) {
						t.Fatalf("%s: value %d of %d bytes has become %.20q", name, i, size, value)
					}
				}
			}
		}
	})
}
