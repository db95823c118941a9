package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestOptions uses the options that select, limit or convert data on an ordinary database, beside a writer. Copies are
// compared with plain SQLite, and other output with the manual. shop.do defines the steps. A use that changes data does
// so in the database scratch, which is empty at its start.
func TestOptions(t *testing.T) {
	s := openShop(t)
	for _, u := range slices.Concat(copyUses, shellUses, modeUses, importUses, httpUses, driverUses, settingUses) {
		steps := strings.Join(u.steps, " → ")
		t.Run(fmt.Sprintf("%.50s", strings.ReplaceAll(steps, "/", " ")), func(t *testing.T) {
			s := s
			s.T = t
			t.Chdir(t.TempDir())
			t.Logf("%q", steps)
			if strings.Contains(steps, "scratch") {
				s.do("rsqld database create scratch")
				defer s.do("rsqld database drop scratch --yes")
			}
			u.want(t, s.do(u.steps...))
		})
	}
}

// optionUse is what a user does, and what the last step prints.
type optionUse struct {
	steps []string
	want  expectation
}

func steps(all ...string) []string { return all }

const (
	// zipSQL tells the databases apart.
	zipSQL       = "select zip from Customers where id = 1"
	twoCustomers = "select * from Customers where id < 3;"
	menu         = `select * from "Café Menü";`
	dropScratch  = "rsqld database drop scratch --yes"
	fillScratch  = ".database drop scratch --yes\n.database create scratch --from default"
	saveScratch  = "rsqld backup --database scratch -"
	fromArchive  = `rsqld archive restore "$ARCHIVE" `
)

var copyUses = []optionUse{
	{steps("rsqld dump --database default"), copyOf()},
	{steps("rsqld dump --local --database shop-eu"), copyAfter(secondSQL)},
	{steps("rsqld dump $DSN/shop-eu --table customers"), copyAfter(secondSQL, "Customers")},
	{steps("rsqld dump --table order%"), copyOf("order", "order_items", "order items")},
	{steps("rsqld dump --table order_items"), copyOf("order_items", "order items")},
	{steps(`rsqld dump --table order\_items --table "café menü"`), copyOf("order_items", "Café Menü")},
	{steps(`rsqld dump --table ORDER --table "Open Orders"`), copyOf("order", "Open Orders")},
	{steps("rsqld dump --table help%"), copyOf("help_pages")},
	{steps("rsqld dump --table name_search --table Customers"), copyOf("name_search", "Customers")},
	{steps("write f old", "rsqld dump --database default --force f", "read f"), copyOf()},
	{steps(`.dump order "Café Menü"`), copyOf("order", "Café Menü")},
	{steps(`.dump order\_items`), copyOf("order_items")},
	{steps("write f old", ".dump --to f --force 'order items'", "read f"), copyOf("order items")},
	{steps(".use default\n.once f\n.dump\n"+menu, "read f"), copyOf()},

	{steps("rsqld backup --database default -"), copyOf()},
	{steps("rsqld backup --quick --local --database shop-eu -"), copyAfter(secondSQL)},
	{steps("write f old", "rsqld backup --database default --force f", "read f"), copyOf()},
	{steps("write f old", ".use shop-eu\n.backup --force --quick f", "read f"), copyAfter(secondSQL)},
	{steps("rsqld backup --database default f", "rsqld restore f --yes --database scratch", saveScratch), copyOf()},
	{steps("rsqld dump --database default f", ".use scratch\n.restore --yes f", saveScratch), copyOf()},
	{steps("rsqld dump --database default f", "rsqld sql --database scratch -f f", saveScratch), copyOf()},
	{steps(".dump --to f order% Open%\n.use scratch\n.read f", saveScratch),
		copyOf("order", "order_items", "order items", "Open Orders")},
	{steps(fillScratch, "rsqld backup --all --quick d", dropScratch,
		"rsqld restore --all d --yes --match scr*", saveScratch), copyOf()},
	{steps(dropScratch, "rsqld database create scratch --from shop-eu", saveScratch), copyAfter(secondSQL)},

	{steps(fromArchive+"--database default -o f", "read f"), copyOf()},
	{steps(fromArchive+"-o f --database shop-eu --epoch 0 --work w", "read f"), copyAfter(secondSQL)},
	{steps(fromArchive+"-o f --database shop-eu --index $EQUAL", "read f"), copyOf()},
	{steps(fromArchive+"-o f --database shop-eu --time $TIME", "read f"), copyOf()},
	{steps(dropScratch, fromArchive+"--database shop-eu --into scratch", saveScratch), copyAfter(secondSQL)},
	{steps(fillScratch, "rsqld archive snapshot", fromArchive+"--database scratch --yes", saveScratch), copyOf()},
}

var shellUses = []optionUse{
	{steps(`rsqld sql --database shop-eu --level strong -c "` + zipSQL + `"`), exactly("EU")},
	{steps(".level local\n.use shop-eu\n" + zipSQL), exactly("EU")},
	{steps(`rsqld sql --all-databases -c "` + zipSQL + `"`), exactly("-- default\n08001\n-- shop-eu\nEU")},
	{steps(`rsqld sql --all-databases --match shop-* -c "` + zipSQL + `"`), exactly("-- shop-eu\nEU")},
	{steps(`rsqld sql --all-databases --match "default, shop-*" -c "` + zipSQL + `"`),
		exactly("-- default\n08001\n-- shop-eu\nEU")},
	{steps(`rsqld sql --all-databases --match default --match shop-* -c "` + zipSQL + `"`),
		exactly("-- default\n08001\n-- shop-eu\nEU")},
	{steps(`rsqld sql --all-databases --journal j --match default -c "`+zipSQL+`"`,
		`rsqld sql --all-databases --journal j -c "`+zipSQL+`"`), exactly("-- shop-eu\nEU")},
	{steps(`!rsqld sql --keep-going -c "select nothing" -c "` + zipSQL + `"`), containing("08001")},
	{steps(`!rsqld sql -c ".bail off" -c "select nothing" -c "` + zipSQL + `"`), containing("08001")},
	{steps(".use scratch\ncreate table line_items(a);\nselect a from line_items;",
		"rsqld top --database scratch --since 1h --plans"), containing("SCAN line_items")},
	{steps(".use scratch\ncreate table line_items(a);\nselect a from line_items;\n.top --since 1h --plans"),
		containing("SCAN line_items")},
	{steps(".eqp on\n" + menu), containing("SCAN Café Menü", "groß|4.5")},

	{steps(".tables o%"), exactly("Open Orders  order        order items  order_items")},
	{steps(`.tables "café %"`), exactly("Café Menü")},
	{steps(`.tables order\_items`), exactly("order_items")},
	{steps(".indexes Order"), exactly("by_customer")},
	{steps(`.indexes order\_items`), exactly("by_price")},
	{steps(`.schema order\_items`), copyAfter("delete from order_items", "order_items")},
	{steps(".schema order\n.schema 'open orders'"), copyAfter(`delete from "order"`, "order", "Open Orders")},

	{steps(".parameter set :name Nan\n" + `select id from Customers where "Full Name" = :name`), exactly("2")},
	{steps(`.parameter set :zip "'08001'"` + "\nselect id from Customers where zip = :zip"), exactly("1")},
	{steps(".parameter set @id 9007199254740993\n" + `select customer from "order" where id = @id`), exactly("2")},
	{steps(".parameter set :größe groß\n.parameter set :p 45e-1\n" +
		`select "Preis €" = :p from "Café Menü" where Größe = :größe`), exactly("1")},
	{steps(".parameter set :a Infinity\n.parameter set :b \"'O''Neil'\"\n.parameter set :c 1\n.parameter unset c\n" +
		".parameter list"), exactly("a = 'Infinity'\nb = 'O''Neil'")},
	{steps(".parameter set :a 1\n.parameter clear\n.parameter list"), exactly("")},
	{steps(".output f\n"+zipSQL+";\n"+menu+"\n.output\n"+menu, "read f"), exactly("08001\ngroß|4.5\nklein|3.0")},
	{steps(`!rsqld sql --format box -c ".maxbytes 10" -c "` + twoCustomers + `"`), containing(".maxbytes")},
}

// reimport exports tables in a mode, deletes their rows, and imports them again.
func reimport(mode string) optionUse {
	script := ".use scratch\npragma foreign_keys=off;\ndrop trigger index_name;\n.mode " + mode + "\n"
	for _, table := range []string{"Customers", "order", "order_items", "order items", "Café Menü"} {
		script += fmt.Sprintf(".once f\nselect * from %q;\ndelete from %[1]q;\n.import f %[1]q\n", table)
	}
	return optionUse{steps(fillScratch, script, saveScratch), copyAfter("drop trigger index_name")}
}

var modeUses = []optionUse{
	reimport("csv"), reimport("json"), reimport("jsonl"),
	{steps(`rsqld sql --csv -c "` + twoCustomers + `"`),
		exactly("id,Full Name,zip,photo\n1,Zoë O'Neil,08001,X'00FF'\n2,Nan,,")},
	{steps(`rsqld sql --json -c "` + zipSQL + `"`), exactly(`[{"zip":"08001"}]`)},
	{steps(`rsqld sql --format excel -c "` + zipSQL + `"`), exactly("\ufeffzip\n'08001")},
	{steps(".mode rawcsv\n.headers off\n.separator ;\n.nullvalue -\n" + twoCustomers),
		exactly("1;Zoë O'Neil;08001;\x00\xff\n2;Nan;-;-")},
	{steps(".mode quote\n.headers off\n" + twoCustomers),
		exactly("1,'Zoë O''Neil','08001',X'00FF'\n2,'Nan',NULL,NULL")},
	{steps(".schema order\n.mode insert order\nselect * from [order]"), copyOf("order")},
	{steps(".schema caf%\n.mode insert 'Café Menü'\n.headers on\n" + menu), copyOf("Café Menü")},
	{steps(".mode tabs\n.headers on\n" + menu), exactly("Größe\tPreis €\ngroß\t4.5\nklein\t3.0")},
	{steps(".mode line\n" + menu), exactly("  Größe = groß\nPreis € = 4.5\n\n  Größe = klein\nPreis € = 3.0")},
	{steps(".mode box\n.records on\n" + menu), containing("Größe = groß\nPreis € = 4.5")},
	{steps(".mode box\n" + menu), containing("│ Größe │ Preis € │", "│ groß  │     4.5 │")},
	{steps(".mode table\n" + menu), containing("| Größe | Preis € |", "| klein |     3.0 |")},
	{steps(".mode column\n" + menu), containing("Größe  Preis €", "groß       4.5")},
	{steps(".mode markdown\nselect * from Customers"), containing("Full Name", `\| =1`)},
	{steps(".mode html\n.headers off\n" + zipSQL), exactly("<table>\n<tr><td>08001</td></tr>\n</table>")},
	{steps(".mode html\nselect * from Customers"), containing("<th>Full Name</th>", "&lt;李&gt;")},
}

// imports loads a file into a new table, whose rows must be these JSON objects.
func imports(options, file string, rows ...string) optionUse {
	script := ".use scratch\n.import " + options + " f 'Neue Käufe'\n.mode jsonl\nselect * from [Neue Käufe]"
	return optionUse{steps("write f "+file, script), exactly(strings.Join(rows, "\n"))}
}

var importUses = []optionUse{
	imports("--encoding windows-1251", "city,n\n\xcc\xe8\xf0,1\n", `{"city":"Мир","n":1}`),
	imports("--csv", "a;b,order\nx;y,1\n", `{"a;b":"x;y","order":1}`),
	imports("--tabs", "a,b\torder\nx,y\t1\n", `{"a,b":"x,y","order":1}`),
	imports("--separator :", "a,b:order\nx,y:1\n", `{"a,b":"x,y","order":1}`),
	imports("--one-column", "Last, First\nLee, Al\n", `{"Last, First":"Lee, Al"}`),
	imports("--quotes", "a\tn\n\"x\"\t1\n", `{"a":"x","n":1}`),
	imports("--no-quotes", "a,n\n\"x\",1\n", `{"a":"\"x\"","n":1}`),
	imports("--backslash", "a\tb\nx\\ty\t\\N\n", `{"a":"x\ty","b":null}`),
	imports("--no-backslash", "a\tb\nx\\ty\t\\N\n", `{"a":"x\\ty","b":"\\N"}`),
	imports("--csv --header", "2023,2024\n1,2\n", `{"2023":1,"2024":2}`),
	imports("--no-header --skip 1", "a,b\nx,y\n", `{"c1":"x","c2":"y"}`),
	imports("--row-names", "a,b\nx,1,2\n", `{"row_names":"x","a":1,"b":2}`),
	imports("--no-row-names --ignore-extra", "a,b\nx,1,2\n", `{"a":"x","b":1}`),
	imports("--footer 1", "a,n\nx,1\ny,2\n\n", `{"a":"x","n":1}`),
	imports("--json", `{"a":[{"n":1}],"b":true}`, `{"a":"[{\"n\":1}]","b":1}`),
	imports("--jsonl --skip 1", "{\"n\":1}\n{\"n\":2}\n", `{"n":2}`),
	imports("--path Käufe[0].line_items", `{"x":[{"n":1}],"Käufe":[{"line_items":[{"n":2}]}]}`, `{"n":2}`),
	imports(`--path '"a.b"' --key 'Full Name'`, `{"a.b":{"Zoë":{"n":1},"Al":{"n":2}}}`,
		`{"Full Name":"Zoë","n":1}`, `{"Full Name":"Al","n":2}`),
	imports("--by-columns", `{"a":["x","y"],"n":[1,2]}`, `{"a":"x","n":1}`, `{"a":"y","n":2}`),
	imports("--type 'Preis €=TEXT' --type ZIP_code=integer", "Preis €,zip_code\n2.50,08001\n",
		`{"Preis €":"2.50","zip_code":8001}`),
	imports("--text --type n=REAL", "a,n\n2.50,1\n", `{"a":"2.50","n":1.0}`),
	imports("--decimal comma", "a;n\nx;1,234\n", `{"a":"x","n":1.234}`),
	imports("--decimal point", "a;n\nx;1,234\n", `{"a":"x","n":1234}`),
	imports("--null n/a --null -", "a,n\n-,n/a\nx,1\n", `{"a":null,"n":null}`, `{"a":"x","n":1}`),
	imports("--null n/a", `[{"n":"n/a"},{"n":1}]`, `{"n":null}`, `{"n":1}`),
	imports("--empty null", "a,n\n,1\nx,2\n", `{"a":null,"n":1}`, `{"a":"x","n":2}`),
	imports("--empty text", "a,n\n,1\nx,2\n", `{"a":"","n":1}`, `{"a":"x","n":2}`),
	{steps(fillScratch, "write f zip,full_name\n007,Zoe\n", ".use scratch\n.import --dry-run f customers\n"+
		".import f customers", saveScratch), copyAfter("insert into Customers values(4, 'Zoe', '007', null)")},
	{steps(fillScratch, "write f body,title\ncreme,Milk\n", ".use scratch\n.import f help_pages", saveScratch),
		copyAfter("insert into help_pages values('Milk', 'creme')")},
}

const (
	zipBody   = ` ["` + zipSQL + `"]`
	inScratch = " X-Namespace:scratch "
	halfBad   = `["delete from order_items", "insert into Customers(id) values(1)"]`
	endless   = `with recursive c(i) as (select 1 union all select i from c) select count(*) from c`
)

// pipeline returns a request of the libSQL API with the members of one statement.
func pipeline(header, members string) string {
	return "POST /v3/pipeline " + header + `{"requests":[{"type":"execute","stmt":{` + members + `}},{"type":"close"}]}`
}

var httpUses = []optionUse{
	{steps("GET /db/backup?fmt=binary&quick&vacuum X-Namespace:default"), copyOf()},
	{steps("GET /db/backup?fmt=delete&noleader&compress X-Namespace:shop-eu"), gzipped(copyAfter(secondSQL))},
	{steps("GET /db/backup?fmt=SQL&compress X-Namespace:default"), gzipped(copyOf())},
	{steps("GET /db/backup?fmt=sql&tables=order_items,+Café+Menü&tables=HELP_PAGES"),
		copyOf("order_items", "Café Menü", "help_pages")},
	{steps("rsqld set sql.foreign_keys.scratch=on", "POST /db/load"+inScratch+ordinarySQL, saveScratch), copyOf()},

	{steps("GET /db/query?q=select+*+from+[order]"), containing(
		`[[1,1,"2024-02-29T12:00:00Z",true,"web"],[9007199254740993,2,"2024-02-29T12:00:00Z",false,null]]`)},
	{steps(".use scratch\ncreate table t(at timestamp); insert into t values(1709208000120)",
		"POST /db/query"+inScratch+`["select at, x'ff' from t"]`),
		containing(`"types":["timestamp","blob"],"values":[["2024-02-29T12:00:00.12Z","/w=="]]`)},
	{steps(`POST /db/query?associative ["` + twoCustomers + `"]`),
		containing(`"rows":[{"id":1,"Full Name":"Zoë O'Neil","zip":"08001","photo":"AP8="},`)},
	{steps(`POST /db/request?blob_array ["select photo from Customers"]`), containing(`[[[0,255]],[null],[[]]]`)},
	{steps("POST /db/query?level=none&freshness=1m" + zipBody), containing(`[["08001"]]`)},
	{steps("POST /db/query?level=strong&pretty&timings" + zipBody), containing(` "08001"`, `"time": `)},
	{steps("POST /db/query?level=auto&redirect Content-Type:text/plain " + zipSQL), containing(`[["08001"]]`)},
	{steps(`POST /db/query?db_timeout=20ms ["` + endless + `"]`), containing(`"error":"query timeout`)},
	{steps(fillScratch, "POST /db/execute"+inScratch+halfBad, saveScratch), copyAfter("delete from order_items")},
	{steps(fillScratch, "POST /db/execute?transaction"+inScratch+halfBad, saveScratch), copyOf()},
	{steps(fillScratch, "POST /db/request?transaction"+inScratch+halfBad, saveScratch), copyOf()},
	{steps(fillScratch, "POST /db/execute?queue&timeout=1m"+inScratch+
		`[["update Customers set photo = :größe", {"größe": [1, 2]}]]`, saveScratch),
		copyAfter("update Customers set photo = x'0102'")},
	{steps("GET /status?key=store.raft.state"), exactly(`"Leader"`)},

	{steps(pipeline("X-Namespace:shop-eu ", `"sql":"`+zipSQL+`"`)), containing(`[[{"type":"text","value":"EU"}]]`)},
	{steps(pipeline("X-Rsqld-Level:local ", `"sql":"`+zipSQL+`","want_rows":false`)), containing(`"rows":[]`)},
	{steps(pipeline("X-Rsqld-Index:$EQUAL ", `"sql":"select id from [Open Orders] where id = :order_id",`+
		`"named_args":[{"name":"order_id","value":{"type":"integer","value":"9007199254740993"}}]`)),
		containing(`[[{"type":"integer","value":"9007199254740993"}]]`)},

	{steps("GET /v1/changes?from=$EMPTY&tables=ORDER_ITEMS"), changesTo(
		`{"order_id":1,"sku":"tea","price":0.1,"count":3}`, `{"order_id":1,"sku":"cup","price":12.0,"count":1}`,
		`{"order_id":{"integer":"9007199254740993"},"sku":"tea","price":-2.5e-07,"count":2}`)},
	{steps("GET /v1/changes?tables=help_pages,+café+menü Last-Event-ID:$EMPTY"),
		changesTo(`{"rowid":1,"Größe":"groß","Preis €":4.5}`, `{"rowid":2,"Größe":"klein","Preis €":3.0}`)},
}

const (
	unixTime    = "select placed_at from [order] where customer = 2"
	deleteNan   = "delete from Customers where id = 2 returning id"
	addCustomer = "insert into Customers([Full Name]) values('Zoe') returning id"
)

var driverUses = []optionUse{
	{steps("go /shop-eu?level=local&max_staleness=1m " + zipSQL), exactly("sql.NullString EU")},
	{steps("go /?plain_scan_types=true&target=leader " + zipSQL), exactly("string 08001")},
	{steps("go /?time_format=plain select id from [order] where placed_at = ?"), exactly("sql.NullInt64 1")},
	{steps("go /?time_format=zoned select quote(?)"), containing("'2024-02-29 12:00:00+00:00'")},
	{steps("go /?time_format=string select quote(?)"), containing("'2024-02-29 12:00:00 +0000 UTC'")},
	{steps("go /?time_format=plain " + unixTime), containing(" 1709208000")},
	{steps("go /?time_format=zoned " + unixTime), exactly("sql.NullTime 2024-02-29 12:00:00 +0000 UTC")},
	{steps(fillScratch, "go /scratch?foreign_keys=off&txlock=lazy "+deleteNan, saveScratch), copyAfter(deleteNan)},
	{steps(fillScratch, "go /scratch?foreign_keys=on&txlock=exclusive "+deleteNan, saveScratch),
		copyAfter("pragma foreign_keys=on;" + deleteNan)},
	{steps(fillScratch, "go /scratch?txlock=concurrent&repeat_transactions=true "+addCustomer, saveScratch),
		copyAfter(addCustomer)},
	{steps(fillScratch, `rsqld sql $DSN/scratch?foreign_keys=off -c "`+deleteNan+`"`, saveScratch),
		copyAfter(deleteNan)},
}

const overfill = `!rsqld sql --database scratch -c "create table big as select zeroblob(2000000)"`

var settingUses = []optionUse{
	{steps(fillScratch, "rsqld set sql.foreign_keys.scratch=off", ".use scratch\n"+deleteNan, saveScratch),
		copyAfter(deleteNan)},
	{steps("rsqld set sql.quoted_strings.scratch=on", ".use scratch\nselect \"Größe\""), exactly("Größe")},
	{steps("rsqld set sql.recursive_triggers.scratch=on", ".use scratch\ncreate table t(n);"+
		"create trigger down after insert on t when new.n begin insert into t values(new.n - 1); end;"+
		"insert into t values(2); select n from t"), exactly("2\n1\n0")},
	{steps("rsqld database limit scratch 1MiB", overfill), containing("1048576")},
	{steps(dropScratch, "rsqld database create scratch --max-size 1MiB", overfill), containing("1048576")},
}
