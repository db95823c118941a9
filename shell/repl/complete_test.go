package repl

import (
	"reflect"
	"testing"
)

// TestComplete proves which completions the Tab key offers.
func TestComplete(t *testing.T) {
	fake := newFake()
	fake.prefix["SELECT m.name, c.name FROM"] = &answer{rows: [][]any{
		{"users", "id"}, {"users", "name"}, {"orders", "id"}, {"orders", "owner"}, {"my table", "a b"},
	}}
	shell := newShell(t, Options{Client: fake})
	for _, c := range []struct {
		before, after string
		head          string
		want          []string
	}{
		{"sel", "", "", []string{"select"}},
		{"SEL", " 1", "", []string{"SELECT"}},
		{"select * from us", "", "select * from ", []string{"users", "using"}},
		{"select O", "", "select ", []string{"Orders", "Owner", "OF", "OFFSET", "ON", "OR", "ORDER", "OTHERS", "OUTER", "OVER"}},
		{"select users.", "", "select users.", []string{"id", "name"}},
		{"select é, Orders.OW", "", "select é, Orders.", []string{"owner"}},
		{"select [orders] . ow", "", "select [orders] . ", []string{"owner"}},
		{"select \"orders\".ow", "", "select \"orders\".", []string{"owner"}},
		{"select nosuch.", "", "select nosuch.", nil},
		{"select ", "", "select ", nil},
		{"select * from my", "", "select * from ", nil},
		{"select * from \"My", "\" x", "select * from ", []string{"\"my table\""}},
		{"select [o", "", "select ", []string{"[orders]", "[owner]"}},
		{"select `a b", "", "select ", []string{"`a b`"}},
		{"select 'us", "", "select 'us", nil},
		{"select 1 -- us", "", "select 1 -- us", nil},
		{"select 1 /* us", "", "select 1 /* us", nil},
		{"select 'it''s', us", "", "select 'it''s', ", []string{"users", "using"}},
		{".ta", "", "", []string{".tables"}},
		{".mode j", "", ".mode ", []string{"json", "jsonl"}},
		{".level l", "", ".level ", []string{"local", "linearizable"}},
		{".timer o", "", ".timer ", []string{"on", "off"}},
		{".schema us", "", ".schema ", []string{"users"}},
		{".import --ta", "", ".import ", []string{"--tabs"}},
		{".help tab", "", ".help ", []string{"tables"}},
	} {
		head, got, tail := shell.Complete(c.before+c.after, len([]rune(c.before)))
		if head != c.head || tail != c.after || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%q is completed to %q %q %q, want %q %q", c.before, head, got, tail, c.head, c.want)
		}
	}
	if reads := len(fake.seen); reads != 1 {
		t.Errorf("the schema was read %d times", reads)
	}
	if err := runScript(t, shell, "CREATE TABLE x(y);"); err == nil {
		t.Fatal("the fake made a table")
	}
	shell.Complete("us", 2)
	if reads := len(fake.seen); reads != 3 {
		t.Errorf("after DDL the schema was not read again: %q", fake.seen)
	}
}

// TestCompleteFiles proves that arguments that are files are completed.
func TestCompleteFiles(t *testing.T) {
	path := writeFile(t, t.TempDir(), "script.sql", "")
	shell := newShell(t, Options{Client: newFake()})
	line := ".read " + path[:len(path)-5]
	if _, got, _ := shell.Complete(line, len([]rune(line))); !reflect.DeepEqual(got, []string{path}) {
		t.Errorf("%q is completed to %q", line, got)
	}
}
