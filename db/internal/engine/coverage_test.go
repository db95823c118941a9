package engine

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rsqld/rsqld/db/internal/engine/policy"
)

// Outcomes of an entry of the corpus.
const (
	works   = "works"
	fails   = "fails"   // with an error of SQLite or a limit
	refuses = "refuses" // with a PolicyError
)

// covered contains the rules of determinism and of the policy. For each rule, the corpus must have an entry that
// matches each of the patterns and has the given outcome.
var covered = map[string]struct {
	comes    string
	patterns []string
}{
	"the time, as a word":                   {works, []string{`insert.*current_timestamp`, `current_date`, `current_time\b`}},
	"the time, by function":                 {works, []string{`\bdate\('now`, `\btime\('now`, `datetime\('now`, `julianday\('now`, `unixepoch\(`, `strftime\('%`, `timediff\(`}},
	"the time in a DEFAULT":                 {works, []string{`create table.*default current_timestamp`, `default \(\w+\(.*now`}},
	"the time in a trigger":                 {works, []string{`create trigger.*'now'`}},
	"the time in a view":                    {works, []string{`create view.*'now'`}},
	"the time of day is UTC":                {works, []string{`'localtime'`, `'utc'`}},
	"the time in a generated column":        {fails, []string{`as \(date\('now`}},
	"the time in a partial index":           {fails, []string{`create index.*where.*'now'`}},
	"random numbers":                        {works, []string{`values\(.*random\(\)`, `randomblob\(`, `order by random\(\)`, `where .*random\(\)`, `default \(random\(\)\)`, `default \(.*randomblob`}},
	"random numbers in a trigger":           {works, []string{`create trigger[^;]*\brandom\(\)`}},
	"random numbers in a view":              {works, []string{`create view[^;]*\brandom\(\)`}},
	"random numbers in an upsert":           {works, []string{`on conflict.*do update.*random\(\)`}},
	"the past of the connection":            {works, []string{`last_insert_rowid\(\)`, `\bchanges\(\)`, `total_changes\(\)`}},
	"an abort by its conflict clause":       {fails, []string{`insert or rollback`, `update or rollback`}},
	"an abort by its table":                 {fails, []string{`insert into w values`, `insert into n`}},
	"an abort by a trigger":                 {works, []string{`raise\(rollback`}},
	"a full sequence":                       {fails, []string{`9223372036854775807[^;]*;[^;]*insert or rollback`}},
	"the largest rowid":                     {fails, []string{`insert into t\w*\((id|rowid).*9223372036854775807`, `using fts5.*rowid.*9223372036854775807`, `using rtree.*9223372036854775807`, `update .*9223372036854775807`}},
	"deferred foreign keys":                 {fails, []string{`defer_foreign_keys`, `insert into later`}},
	"deferred foreign keys that are mended": {works, []string{`pragma defer_foreign_keys ?= ?(1|on)`}},
	"unchecked foreign keys":                {refuses, []string{`pragma defer_foreign_keys=1; insert[^;]*; pragma defer_foreign_keys ?= ?checked`, `pragma ignore_check_constraints`}},
	"the switch of the session":             {works, []string{`pragma foreign_keys=off; .*pragma foreign_keys=on`, `pragma foreign_keys=off; .*drop table`}},
	"statistics":                            {works, []string{`^analyze\b`, `analyze \w+`}},
	"statistics that are undone":            {fails, []string{`analyze; insert`}},
	"statistics by hand":                    {works, []string{`insert into sqlite_stat1`, `update sqlite_stat1`}},
	"statistics that are deleted":           {works, []string{`delete from sqlite_stat1`, `drop table sqlite_stat1`}},
	"sequences by hand":                     {works, []string{`update sqlite_sequence`, `delete from sqlite_sequence`}},
	"other files":                           {refuses, []string{`^attach`, `^detach`, `^vacuum into`}},
	"another file for the rows":             {fails, []string{`^vacuum$`, `; vacuum`}},
	"temporary objects":                     {works, []string{`create temp table`, `create temp view`, `create temp trigger`, `create table temp\.`, `create temporary table`, `sqlite_temp_schema`, `create temp table.*autoincrement`}},
	"temporary objects without a use":       {refuses, []string{`^create temp table[^;]*$`, `create temp view[^;]*; --`, `create virtual table temp\.`}},
	"transactions":                          {refuses, []string{`^begin`, `^commit`, `^end\b`, `^rollback`, `^savepoint`, `^release`, `^rollback to`, `(insert|update|delete)[^;]*;\s*commit`}},
	"code":                                  {refuses, []string{`load_extension\(`}},
	"pragmas that change what SQL means": {refuses, []string{`pragma case_sensitive_like`, `pragma reverse_unordered_selects`, `pragma count_changes`,
		`pragma trusted_schema`, `pragma secure_delete`, `pragma full_column_names`, `pragma max_page_count`, `pragma writable_schema`, `pragma schema_version ?=`}},
	"pragmas without effect": {works, []string{`pragma journal_mode ?=`, `pragma locking_mode`, `pragma synchronous ?=`, `pragma wal_checkpoint`, `pragma wal_autocheckpoint`, `pragma mmap_size`,
		`pragma cache_size`, `pragma cache_spill`, `pragma temp_store\b`, `pragma busy_timeout ?(=|\()`, `pragma journal_size_limit`, `pragma query_only ?=`, `pragma optimize`, `pragma analysis_limit`,
		`pragma encoding ?=`, `pragma page_size ?=`, `pragma auto_vacuum ?=`, `pragma no_such_pragma`}},
	"pragmas that are replicated": {works, []string{`pragma user_version ?=`, `pragma application_id ?(=|\()`, `pragma incremental_vacuum`}},
	"pragmas that read": {works, []string{`pragma table_info`, `pragma table_xinfo`, `pragma index_list`, `pragma index_info`, `pragma index_xinfo`, `pragma foreign_key_list`,
		`pragma foreign_key_check`, `pragma integrity_check`, `pragma quick_check`, `pragma user_version$`, `pragma foreign_keys$`}},
	"facts of one node in a write": {refuses, []string{`pragma table_list`, `pragma database_list`, `^explain insert`, `from dbstat`, `from sqlite_dbpage`, `from pragma_table_info`, `pragma_database_list`, `sqlite_offset\(`, `sqlite_version\(`, `sqlite_source_id\(`,
		`sqlite_compileoption_used\(`, `sqlite_compileoption_get\(`, `fts5_locale\(`, `fts5_source_id\(`}},
	"modules":               {works, []string{`using fts5\(`, `using rtree\(`, `using rtree_i32\(`, `using geopoly\(`}},
	"modules of one node":   {refuses, []string{`using fts5vocab`, `using dbstat`, `using sqlite_dbpage|using nosuch`}},
	"names made up":         {refuses, []string{`create table \w+ as select .*, .*, .*, .*, .*`}},
	"the engine's own":      {refuses, []string{`from _rsqld_`, `into _rsqld_`, `update _rsqld_`, `delete from _rsqld_`, `create table _rsqld`, `create index .* on _rsqld`, `rename to _rsqld`, `drop table _rsqld`, `create trigger .* on _rsqld`, `create view _rsqld`}},
	"shadow tables":         {fails, []string{`(delete from|insert into|update) \w+_(content|data|node|idx|docsize|config)`}},
	"DELETE with LIMIT":     {fails, []string{`delete from .* limit`, `update .* limit`}},
	"collations":            {fails, []string{`collate (nosuch|absent|unicode)`}},
	"ties":                  {works, []string{`insert into .* order by .* limit`, `row_number\(\)`}},
	"an order that is none": {works, []string{`insert into \w+ select .* limit`}},
	"limits":                {fails, []string{`zeroblob\(2000000000\)`, `recursive endless`}},
	"schema":                {works, []string{`alter table .* rename to`, `alter table .* rename column`, `alter table .* drop column`, `alter table .* add column`, `^reindex`, `strict`, `without rowid`, `generated always|as \(.*\) stored`, `create view`, `autoincrement`}},
	"language":              {works, []string{`returning`, `on conflict.*do update`, `on conflict do nothing`, `with recursive`, `json_`, `over \(`, `match '`, `replace into`, `insert or ignore`, `update .* from`, `instead of`}},
}

// For each rule of determinism and of the policy, the corpus contains entries with the expected outcome.
// TestEqualCorpus applies them on all replicas.
func TestCorpusCoversEveryRule(t *testing.T) {
	t.Parallel()
	entries := map[string][]string{}
	for _, c := range readCorpus(t) {
		for _, entry := range c.entries {
			came := works
			if entry.fails != "" {
				came = fails
			}
			if strings.Contains(entry.fails, " is not supported: ") {
				came = refuses
			}
			entries[came] = append(entries[came], strings.ToLower(strings.Join(strings.Fields(entry.sql), " ")))
		}
	}
	for _, rule := range slices.Sorted(maps.Keys(covered)) {
		for _, pattern := range covered[rule].patterns {
			if !slices.ContainsFunc(entries[covered[rule].comes], regexp.MustCompile(pattern).MatchString) {
				t.Errorf("%s: no entry that %s holds %s", rule, covered[rule].comes, pattern)
			}
		}
	}
}

// The policy lists every PRAGMA of this SQLite. A new version cannot add one that is ignored by mistake.
func TestEveryPragmaIsJudged(t *testing.T) {
	t.Parallel()
	names := strings.Fields(rowsOf(t, openEngine(t, Config{}), "pragma pragma_list"))
	if len(names) < 50 {
		t.Errorf("SQLite has %d pragmas", len(names))
	}
	listed, _ := policy.PragmaNames()
	for _, name := range names {
		if !slices.Contains(listed, name) {
			t.Errorf("the policy does not list pragma %s", name)
		}
	}
}
