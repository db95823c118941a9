package main

import (
	"cmp"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
)

// No workload writes the tables of this file. So their rows stay in the database file, and all answers follow from the
// functions that generate the rows. Ids count from 0.
const (
	visits, visitors, pages = 200_000, 179_999, 365
	skippedVisits, pageRows = 150_000, 20

	articles, topics, bestArticles = 20_000, 200, 10

	events, kinds = 20_000, 100
)

// visitor returns the random key of a visit, in the form of a UUID.
func visitor(id int) string {
	sum := sha256.Sum256(fmt.Append(nil, id%visitors))
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

func pageOf(id int) int    { return id * 31 % pages }
func secondsOf(id int) int { return id * 7 % 600 }

// isBest reports whether an article repeats its topic. All articles have the same length, so each system ranks it
// before the others.
func isBest(id int) bool { return id/topics%(articles/topics/bestArticles) == 0 }

func articleBody(id int) string {
	words := make([]string, 30)
	for i := range words {
		words[i] = fmt.Sprint("word", (id*7919+i*i*31)%5000)
	}
	words[5] = fmt.Sprint("topic", id%topics)
	if isBest(id) {
		words[15] = words[5]
		words[25] = words[5]
	}
	return strings.Join(words, " ")
}

// queryTables returns the statements for what an ordinary database has besides plain tables: random keys, full text,
// JSON, and a trigger.
func queryTables(isPostgres bool) []string {
	statements := []string{
		"CREATE TABLE visit(id INTEGER PRIMARY KEY, visitor TEXT, page INTEGER, seconds INTEGER)",
		"CREATE TABLE profile(id INTEGER PRIMARY KEY, name TEXT, updated_at TIMESTAMP)",
	}
	article := "article(rowid, body)"
	if isPostgres {
		article = "article(id, body)"
		statements = append(statements,
			`CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS
				'BEGIN NEW.updated_at = CURRENT_TIMESTAMP; RETURN NEW; END'`,
			"CREATE TRIGGER touch BEFORE UPDATE OF name ON profile FOR EACH ROW EXECUTE FUNCTION touch()",
			`CREATE TABLE article(id INTEGER PRIMARY KEY, body TEXT,
				words TSVECTOR GENERATED ALWAYS AS (to_tsvector('simple', body)) STORED)`,
			"CREATE INDEX article_words ON article USING GIN(words)",
			"CREATE TABLE event(id INTEGER PRIMARY KEY, data JSONB)")
	} else {
		statements = append(statements,
			`CREATE TRIGGER touch AFTER UPDATE OF name ON profile
				BEGIN UPDATE profile SET updated_at = CURRENT_TIMESTAMP WHERE id = NEW.id; END`,
			"CREATE VIRTUAL TABLE article USING fts5(body)",
			"CREATE TABLE event(id INTEGER PRIMARY KEY, data TEXT)")
	}
	return slices.Concat(statements,
		inserts("visit", visits, func(id int) string {
			return fmt.Sprintf("'%s', %d, %d", visitor(id), pageOf(id), secondsOf(id))
		}),
		inserts(article, articles, func(id int) string { return "'" + articleBody(id) + "'" }),
		inserts("event", events, func(id int) string {
			return fmt.Sprintf(`'{"user": {"id": %d, "visitor": "%s"}, "tags": ["a", "b", "c"], "kind": "kind%d"}'`,
				id%buyers, visitor(id), id%kinds)
		}))
}

// inserts returns statements that insert count rows, each with its id and further literals.
func inserts(table string, count int, literals func(id int) string) (statements []string) {
	rows := make([]string, count)
	for id := range rows {
		rows[id] = fmt.Sprintf("(%d, %s)", id, literals(id))
	}
	for chunk := range slices.Chunk(rows, 2000) {
		statements = append(statements, "INSERT INTO "+table+" VALUES "+strings.Join(chunk, ", "))
	}
	return statements
}

// expectAnswer returns an error unless a query returns these rows in this order.
func expectAnswer(db *sql.DB, want []record, query string, args ...any) error {
	got, err := collect(db.Query(query, args...))
	if err == nil && fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Errorf("the answer is %.200s instead of %.200s for %v: %s",
			fmt.Sprint(got), fmt.Sprint(want), args, query)
	}
	return err
}

// fixedQuery returns the operation of a query without parameters. Its answer is computed once, in the warm-up.
func fixedQuery(query string, answer func() []record) func(*sql.DB, *rand.Rand) error {
	answer = sync.OnceValue(answer)
	return func(db *sql.DB, _ *rand.Rand) error { return expectAnswer(db, answer(), query) }
}

var countVisitors = fixedQuery("SELECT count(DISTINCT visitor) FROM visit", func() []record {
	return []record{{visitors}}
})

var countInSubquery = fixedQuery(
	"SELECT count(*) FROM visit WHERE visitor IN (SELECT visitor FROM visit WHERE id % 2 = 0)",
	func() []record {
		chosen := make(map[string]bool)
		for id := 0; id < visits; id += 2 {
			chosen[visitor(id)] = true
		}
		count := 0
		for id := range visits {
			if chosen[visitor(id)] {
				count++
			}
		}
		return []record{{count}}
	})

var groupByPage = fixedQuery("SELECT page, count(*), sum(seconds) FROM visit GROUP BY page ORDER BY page",
	func() (groups []record) {
		var counts, sums [pages]int
		for id := range visits {
			counts[pageOf(id)]++
			sums[pageOf(id)] += secondsOf(id)
		}
		for page := range pages {
			groups = append(groups, record{page, counts[page], sums[page]})
		}
		return groups
	})

var readDeepPage = fixedQuery(
	fmt.Sprintf("SELECT visitor, id FROM visit ORDER BY visitor, id LIMIT %d OFFSET %d", pageRows, skippedVisits),
	func() []record {
		all := make([]record, visits)
		for id := range all {
			all[id] = record{visitor(id), id}
		}
		slices.SortFunc(all, func(a, b record) int {
			return cmp.Or(cmp.Compare(a[0].(string), b[0].(string)), cmp.Compare(a[1].(int), b[1].(int)))
		})
		return slices.Clone(all[skippedVisits:][:pageRows])
	})

// search returns the operation that finds the best articles about a topic. matches selects their ids by rank.
func search(matches string) func(*sql.DB, *rand.Rand) error {
	query := fmt.Sprintf("SELECT id FROM (%s LIMIT %d) best ORDER BY id", matches, bestArticles)
	return func(db *sql.DB, r *rand.Rand) error {
		topic := r.IntN(topics)
		var want []record
		for id := topic; id < articles; id += topics {
			if isBest(id) {
				want = append(want, record{id})
			}
		}
		return expectAnswer(db, want, query, fmt.Sprint("topic", topic))
	}
}

func filterByField(db *sql.DB, r *rand.Rand) error {
	kind, sum := r.IntN(kinds), 0
	for id := kind; id < events; id += kinds {
		sum += id
	}
	return expectAnswer(db, []record{{events / kinds, sum}},
		"SELECT count(*), sum(id) FROM event WHERE data ->> 'kind' = $1", fmt.Sprint("kind", kind))
}

// readVisitor reads one row by its key with a function that returns the only value of a query.
func readVisitor(r *rand.Rand, ask func(query string, id int) (string, error)) error {
	id := r.IntN(visits)
	got, err := ask("SELECT visitor FROM visit WHERE id = $1", id)
	if want := visitor(id); err == nil && got != want {
		return fmt.Errorf("visit %d has the visitor %q instead of %q", id, got, want)
	}
	return err
}
