package main

import (
	"bufio"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// report counts the tests by their result. Several goroutines use it.
type report struct {
	begun, end time.Time
	path       string

	mu      sync.Mutex // guards the fields below
	details *bufio.Writer
	// explained counts the tests by class, see explanations.
	explained            map[string]int
	equal, different     int
	threeNodes, restarts int
	unfinished           bool
}

// over reports whether no more tests may begin.
func (r *report) over() bool {
	if time.Now().Before(r.end) {
		return false
	}
	r.add(func() { r.unfinished = true })
	return true
}

func (r *report) add(count func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	count()
}

// differs records the first difference of a test.
func (r *report) differs(nodes int, path string, t test, number int, plain, ours outcome) {
	statement := t.statements[number]
	r.add(func() {
		class := explain(slices.Concat(t.earlier, t.statements[:number]), statement, plain, ours)
		if class == "" {
			r.different++
			class = "different"
		} else {
			r.explained[class]++
		}
		fmt.Fprintf(r.details, "%s: %s: %s (%d nodes)\n  %.2000s\n  SQLite: %v\n  rsqld:  %v\n\n", class, path, t.name, nodes, statement, plain, ours)
	})
}

// summary prints the result. It returns an error if tests are different or were not run.
func (r *report) summary() error {
	explained := 0
	for _, count := range r.explained {
		explained += count
	}
	tests := r.equal + explained + r.different
	percent := 100 * float64(r.equal) / float64(max(1, tests-r.explained["attach"]))
	fmt.Printf("conformance tests=%d equal=%d explained=%d %v different=%d equal_without_attach=%.2f%% three_nodes=%d restarts=%d seconds=%.0f\n",
		tests, r.equal, explained, r.explained, r.different, percent, r.threeNodes, r.restarts, time.Since(r.begun).Seconds())
	if r.different > 0 {
		return fmt.Errorf("%d tests have other results than SQLite, see %s", r.different, r.path)
	}
	if r.unfinished {
		return fmt.Errorf("the time is over: not all tests were run")
	}
	return nil
}

// explanation is a class of differences that docs/sql.md documents. All its conditions must be true.
type explanation struct {
	class string
	// refusal is a part of the error of a refused statement.
	refusal string
	// failure is a part, in lower case, of an error of SQLite for a statement that rsqld ignores.
	failure string
	// after matches earlier statements of the test, after which each result may differ.
	after *regexp.Regexp
	// rows matches the statements whose rows may differ, if neither side reports an error.
	rows   *regexp.Regexp
	reason string
}

var explanations = []explanation{
	{class: "attach", refusal: "attach is not supported", reason: "a statement uses one database"},
	{class: "attach", refusal: "detach is not supported", reason: "a statement uses one database"},
	{class: "temp", refusal: "a temporary object at the end of a request", reason: "a temporary object exists until the end of the transaction"},
	{class: "temp", refusal: "that still hides the real", reason: "a temporary object exists until the end of the transaction"},
	{class: "temp", after: pattern(`(?s)\b(temp|temporary)\b.*\b(commit|release|rollback)\b`), reason: "a temporary object exists until the end of the transaction"},
	{class: "temp", refusal: "no such view", after: pattern(`\bcreate\s+(temp|temporary)\s+view\b`), reason: "a temporary object exists until the end of the transaction"},
	{class: "temp", after: pattern(`\banalyze temp\b`), reason: "the statistics of temporary tables are temporary too"},
	{class: "vacuum", refusal: "vacuum into is not supported", reason: "it would write a file on one node"},
	{class: "pragma", refusal: "it would change the results of statements on one node only", reason: "it would change the results of statements on one node only"},
	{class: "pragma", refusal: "reading pragma_", reason: "its rows may differ between nodes"},
	{class: "rowid", refusal: "may not hold the rowid 9223372036854775807", reason: "SQLite chooses the rowid after the largest one at random"},

	{class: "regexp", failure: "no such function: regexp", reason: "SQLite leaves REGEXP to the program"},
	{class: "regexp", refusal: "wrong number of arguments to function regexp()", reason: "SQLite leaves REGEXP to the program"},
	{class: "file", rows: pattern(`^\s*explain\b|page_count|freelist_count|rootpage|\* from .?sqlite_(schema|master)|schema_version|database_list|dbstat|table_list|module_list`),
		reason: "the file of a node also contains internal tables"},
	{class: "tuning", rows: pattern(`cache_size|cache_spill|busy_timeout|journal_mode|synchronous|auto_vacuum|wal_checkpoint|wal_autocheckpoint|temp_store|mmap_size|journal_size_limit|secure_delete`),
		reason: "rsqld tunes its connections itself"},
	{class: "tuning", failure: "temporary storage cannot be changed", reason: "rsqld tunes its connections itself"},
	{class: "random", rows: pattern(`random\(|randomblob\(|'now'|current_time|current_date|uuid|(date|time|julianday|unixepoch)\(\)`),
		reason: "random numbers and the time differ"},
}

func pattern(expression string) *regexp.Regexp { return regexp.MustCompile("(?i)" + expression) }

// explain returns the class of a difference, or an empty string if nothing explains it. before contains the earlier
// statements of the test.
func explain(before []string, statement string, plain, ours outcome) string {
	for _, e := range explanations {
		if strings.Contains(ours.err, e.refusal) &&
			(e.failure == "" || ours.err == "" && strings.Contains(strings.ToLower(plain.err), e.failure)) &&
			(e.after == nil || e.after.MatchString(strings.Join(before, ";"))) &&
			(e.rows == nil || plain.err == "" && ours.err == "" && e.rows.MatchString(statement)) {
			return e.class
		}
	}
	return ""
}
