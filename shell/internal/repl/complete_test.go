package repl

import (
	"reflect"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster"
)

func fakeWithSchema() *fakeClient {
	fake := newFake()
	fake.prefix["SELECT m.name, c.name FROM"] = &answer{rows: [][]any{
		{"users", "id"}, {"users", "name"}, {"orders", "id"}, {"orders", "owner"}, {"my table", "a b"},
	}}
	fake.answers[functionsSQL] = &answer{rows: [][]any{{"abs"}}}
	return fake
}

// TestComplete proves which completions the Tab key offers.
func TestComplete(t *testing.T) {
	fake := fakeWithSchema()
	shell := newShell(t, Options{Client: fake})
	for _, c := range []struct {
		before, after string
		head          string
		want          []string
	}{
		{"sel", "", "", []string{"select"}},
		{"SEL", " 1", "", []string{"SELECT"}},
		{"select * from us", "", "select * from ", []string{"users"}},
		{"select O", "", "select ", []string{"Owner", "Orders"}},
		{"select users.", "", "select users.", []string{"id", "name"}},
		{"select é, Orders.OW", "", "select é, Orders.", []string{"owner"}},
		{"select [orders] . ow", "", "select [orders] . ", []string{"owner"}},
		{"select \"orders\".ow", "", "select \"orders\".", []string{"owner"}},
		{"select * from my", "", "select * from ", []string{`"my table"`}},
		{"select * from \"My", "\" x", "select * from ", []string{"\"my table\""}},
		{"select [o", "", "select ", []string{"[owner]", "[orders]"}},
		{"select `a b", "", "select ", []string{"`a b`"}},
		{"select 'us", "", "select 'us", nil},
		{"select 1 -- us", "", "select 1 -- us", nil},
		{"select 1 /* us", "", "select 1 /* us", nil},
		{"select 'it''s', us", "", "select 'it''s', ", []string{"users"}},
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
	if reads := len(fake.seen); reads != 2 {
		t.Errorf("the tables and functions needed %d reads", reads)
	}
	if err := runScript(t, shell, "CREATE TABLE x(y);"); err == nil {
		t.Fatal("the fake made a table")
	}
	shell.Complete("update us", 9)
	if reads := len(fake.seen); reads != 4 {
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

// contexts contains lines with | for the cursor, and their completions.
var contexts = [][2]string{
	{"select * from |", "orders users"},
	{"select * from users u left join o|", "orders"},
	{"select * from users, main.|", "orders users"},
	{"select * from gen|", "generate_series("},
	{"select * from (sel|", "select"},
	{"select * fr|", "from"},
	{"select * from users wher|", "where"},
	{"select | from users", "id email users"},
	{"select u.| from orders o join users as u", "id email"},
	{"select max(users.|) from orders users", "user_id key \"group\""},
	{"select *\nfrom \"USERS\" u -- from orders\nwhere u.e|", "email"},
	{"select * from orders; select * from users where |; select * from orders", "id email users"},
	{"select * from orders\\G select * from users where ema|", "email"},
	{".print it's\nselect * from u|", "users"},
	{"select * from users where id is distinct from ema|", "email"},
	{"select * from users where id in (select user_| from orders)", "user_id"},
	{"select g.| from generate_series(1, abs(3)) g, users", "value"},
	{"select id as zed from users order by zed|", "zed"},
	{"select s.| from (select id as n from users) s", "id email n"},
	{"with recent(a) as (select 1), rest as (select 2) select * from re|", "recent rest"},
	{"select json_ex|", "json_extract("},
	{"insert into users(id, |", "id email"},
	{"insert into users values(1, 2) on conflict do update set email = excluded.e|", "email"},
	{"update or ignore users set id = 1, |", "id email"},
	{"create index i on users(|", "id email"},
	{"alter table users drop column |", "id email"},
	{"drop table if exists u|", "users"},
	{"drop index |", "by_email"},
	{"pragma user_v|", "user_version"},
	{"pragma table_info(u|", "users"},
	{"/* a\nsel|", ""},
	{"select 'a\n.ta|", ""},
	{`\d us|`, "users"},
	{"describe o|", "orders"},
	{".sch |", "orders users"},
	{".dump users o|", "orders"},
	{".dump --to completec|", "completecommand.go"},
	{".backup -|", "--force --quick"},
	{".backup --force testd|", "testdata/"},
	{".headers |", "on off auto"},
	{".headers on |", ""},
	{".parameter |", "set unset clear list"},
	{".database create a --|", "--from --max-size"},
	{".connect |", "n1 leader any"},
	{".transfer |", "n1"},
	{".user token a|", "admin"},
	{".set sql.reader_t|", "sql.reader_timeout="},
}

func TestCompleteByContext(t *testing.T) {
	c, err := testcluster.Start(t.Context(), testcluster.Config{Nodes: 1, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	shell, out := databaseShell(t, c, driver.Config{Credential: c.Credential()})
	shell.Members = func() []driver.Member { return []driver.Member{{Name: "n1"}} }
	err = runScript(t, shell, `create table users(id, email); create table orders(user_id, key, "group");
		create index by_email on users(email)`)
	if err != nil {
		t.Fatal(err, out)
	}
	for _, test := range contexts {
		before, after, _ := strings.Cut(test[0], "|")
		if _, got, _ := shell.Complete(before+after, len(before)); strings.Join(got, " ") != test[1] {
			t.Errorf("%q is completed by %q, want %s", test[0], got, test[1])
		}
	}
}

// FuzzComplete proves that a completion extends the word at the cursor, and changes nothing else.
func FuzzComplete(f *testing.F) {
	for _, test := range contexts {
		before, after, _ := strings.Cut(test[0], "|")
		f.Add(before, after)
	}
	f.Fuzz(func(t *testing.T, before, after string) {
		before, after = string([]rune(before)), string([]rune(after))
		shell := newShell(t, Options{Client: fakeWithSchema()})
		head, completions, tail := shell.Complete(before+after, len([]rune(before)))
		word, isKept := strings.CutPrefix(before, head)
		if !isKept || tail != after || len(completions) > maxCompletions {
			t.Fatalf("the line becomes %q %q %q", head, completions, tail)
		}
		plain := func(name string) string { return strings.ToLower(strings.TrimPrefix(name, `"`)) }
		for _, completion := range completions {
			if !strings.HasPrefix(plain(completion), plain(word)) {
				t.Errorf("%q becomes %q", word, completion)
			}
		}
	})
}
