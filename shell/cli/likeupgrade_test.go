package cli

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/db/archive"
)

// skippedBlobs has rows that satisfy their definitions only where LIKE and GLOB match no blob.
const skippedBlobs = `pragma like_blobs=off;
create table seat(id integer primary key, name, state check (state not like 'tak%'), taken as (state like 'tak%') stored);
create unique index one_each on seat(name) where state glob 'taken*';
create index free on seat(name) where state not like 'tak%';
insert into seat(name, state) values ('Zoë', cast('taken' as blob)), ('Zoë', cast('taken' as blob)), ('Åsa', 'free');`

// What execution version 11 has saved loads in each way with all its rows, and its indexes change no answer.
func TestRestoreAcrossLikeMeanings(t *testing.T) {
	t.Parallel()
	dir, store := t.TempDir(), t.TempDir()
	dump, backup, all := filepath.Join(dir, "a.sql"), filepath.Join(dir, "a.db"), filepath.Join(dir, "all")
	atNode(t, db.Config{Data: t.TempDir(), Archive: archive.Directory(store)}, "upgrade --back",
		fmt.Sprintf(`sql -f "%s"`, writeFile(t, dir, "fill.sql", skippedBlobs)), "set sql.like_blobs=off", "archive snapshot",
		fmt.Sprintf(`sql -c ".dump --to '%s'"`, dump), fmt.Sprintf(`backup "%s"`, backup), fmt.Sprintf(`backup --all "%s"`, all))
	const counts = `-c "select count(*) || sum(taken) || (select count(*) from seat where state not like 'tak%') ||` +
		` (select count(*) from seat not indexed where state not like 'tak%') from seat"`
	const dropped = "correct the rows, and run: CREATE UNIQUE INDEX one_each"
	o := newOperator(t, 0)
	o.fails(fmt.Sprintf(`sql -f "%s"`, dump), 1, "`rsqld restore` of the dump can load such rows")
	for _, line := range []string{
		`restore --yes "` + backup + `"`, `restore --yes "` + dump + `"`, `restore --yes --all "` + all + `"`,
		`archive restore --yes "` + fileURL(store) + `"`,
	} {
		o.must(`sql -c "drop table if exists seat"`)
		_, warnings := o.must(line)
		mustContain(t, warnings, dropped, "CHECK constraint failed in seat")
		o.prints("sql "+counts, "3211\n")
	}
	_, warnings := o.must(`archive restore --into past "` + fileURL(store) + `"`)
	mustContain(t, warnings, dropped)
	o.prints("sql --database past "+counts, "3211\n")
	w := o.command(fmt.Sprintf(`archive restore "%s" --data "%s"`, fileURL(store), filepath.Join(dir, "new")))
	if w.open = openNode; w.run() != 0 {
		t.Fatal(w.err.String())
	}
	mustContain(t, w.err.String(), dropped, "the setting sql.like_blobs=off is not restored")

	earlier := newOperator(t, 0)
	earlier.must("upgrade --back")
	earlier.must(`restore --yes --all "` + all + `"`)
	status, _ := earlier.must("sql -c .status")
	mustContain(t, status, "setting.sql.like_blobs|off")
}

// A dump of the newest version loads again, and a restore prepares for the version of its cluster.
func TestMatchedBlobsInCopies(t *testing.T) {
	t.Parallel()
	dump := filepath.Join(t.TempDir(), "a.sql")
	o := newOperator(t, 0)
	o.must(`sql -c "create table doc(a check (a like '{%'), n); create unique index i on doc(n) where a not like '{%';` +
		`insert into doc values (cast('{}' as blob), 1), (cast('{}' as blob), 1)"`)
	o.must(fmt.Sprintf(`sql -c ".dump --to '%s'" -c "drop table doc"`, dump))
	for _, line := range []string{`sql -f "` + dump + `"`, `restore --yes "` + dump + `"`} {
		if _, printed := o.must(line); strings.Contains(printed, "warning") {
			t.Errorf("%s prints %s", line, printed)
		}
		o.prints(`sql -c "select count(*) from doc, sqlite_schema where a like '{%' and name = 'i'"`, "2\n")
	}
	o.must(`sql -c "drop table doc"`)
	o.must("upgrade --back")
	_, warnings := o.must(`restore --yes "` + dump + `"`)
	mustContain(t, warnings, "a unique index was dropped")
	o.prints(`sql -c "select count(*) from doc"`, "2\n")
}

// Each refusal of a change of the version has advice after which it succeeds, with all rows.
func TestAdviceForLikeConflicts(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 0)
	advice := func(line, says string) string {
		t.Helper()
		w := o.command(line)
		w.expect(t, 1, "", says)
		return regexp.MustCompile("`([^`]*)`").FindStringSubmatch(w.err.String())[1]
	}
	follow := func(sql string) {
		t.Helper()
		o.must(fmt.Sprintf(`sql --database shop -f "%s"`, writeFile(t, t.TempDir(), "advice.sql", sql+";")))
	}
	const fill = `insert into doc(tags) values (cast('["keep", "é"]' as blob))`
	o.must("database create shop")
	follow("create table doc(id integer primary key, tags); create index i on doc(id) where tags like '%keep%';" + fill)
	follow(advice("upgrade --back", `in the table "doc" of the database "shop"`))
	o.must("upgrade --back")

	o.must("set sql.like_blobs.shop=off")
	follow(fill)
	o.must(strings.TrimPrefix(advice("upgrade", "the setting sql.like_blobs.shop is off"), "rsqld "))
	follow(advice("upgrade", `in the table "doc" of the database "shop"`))
	o.must("set sql.like_blobs.shop=on")
	o.must("upgrade")
	o.prints(`sql --database shop -c "select count(*) from doc indexed by i where tags like '%keep%' and tags glob '*é*'"`, "2\n")

	o.must("set sql.like_blobs=on")
	o.fails("set sql.like_blobs=off", 1, "no longer exists")
	if status, _ := o.must("sql --database shop -c .status"); strings.Contains(status, "like_blobs") {
		t.Errorf("the setting remains:\n%s", status)
	}
}
