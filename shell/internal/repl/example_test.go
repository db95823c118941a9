package repl_test

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/shell/internal/repl"
)

// oneRow is a session that answers every request with one row.
type oneRow struct{ next, row bool }

func (o *oneRow) Execute(context.Context, driver.Request) (repl.Results, error) {
	return &oneRow{next: true, row: true}, nil
}

func (o *oneRow) Control(ctx context.Context, verb string, args ...string) (repl.Results, error) {
	return o.Execute(ctx, driver.Request{})
}

func (o *oneRow) Ping(context.Context) error  { return nil }
func (o *oneRow) Transaction() driver.TxState { return driver.TxNone }
func (o *oneRow) Node() uint64                { return 1 }
func (o *oneRow) NodeName() string            { return "n1" }
func (o *oneRow) Address() string             { return "127.0.0.1:4001" }
func (o *oneRow) Product() string             { return "" }
func (o *oneRow) Leads() bool                 { return true }
func (o *oneRow) NextResult() bool            { next := o.next; o.next = false; return next }
func (o *oneRow) Columns() []driver.Column    { return []driver.Column{{Name: "city"}, {Name: "people"}} }
func (o *oneRow) Next() bool                  { row := o.row; o.row = false; return row }
func (o *oneRow) Row() []any                  { return []any{"Zürich", int64(447082)} }
func (o *oneRow) Done() driver.Done           { return driver.Done{} }
func (o *oneRow) Err() error                  { return nil }
func (o *oneRow) Close() error                { return nil }

// A Shell works with any Client. The program rsqld uses one that is connected to a cluster.
func Example() {
	shell, err := repl.New(repl.Options{Client: &oneRow{}, Stdout: os.Stdout, Stderr: os.Stderr})
	if err != nil {
		fmt.Println(err)
		return
	}
	script := "SELECT city, people FROM cities;\n.mode box\nSELECT city, people FROM cities;"
	if err := shell.Script(context.Background(), "cities.sql", strings.NewReader(script)); err != nil {
		fmt.Println(err)
	}
	// Output:
	// city,people
	// Zürich,447082
	// ╭────────┬────────╮
	// │ city   │ people │
	// ├────────┼────────┤
	// │ Zürich │ 447082 │
	// ╰────────┴────────╯
}
