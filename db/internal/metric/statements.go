package metric

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// MaxStatements is the maximum number of different statements in Statements. When it is reached, the half with the
	// smallest total duration is removed, except for the most expensive ones of the last minutes.
	MaxStatements = 1000
	// MaxStatementBytes is the maximum length of a statement in Statements. Statements that begin equally up to there are
	// counted together.
	MaxStatementBytes = 1 << 10
	// These limit the texts whose Statement is remembered: their number, the length of one, and that of all.
	maxTexts        = 4000
	maxTextBytes    = 16 << 10
	maxAllTextBytes = 4 << 20
)

// Use describes one execution of a statement.
type Use struct {
	Duration time.Duration
	// Waited is the part of Duration that the statement waited for other writers.
	Waited time.Duration
	Rows   int64 // returned or changed
	Steps  int64 // of SQLite's virtual machine
	Failed bool
	// Database is the id of the database. The statements of different databases are counted separately.
	Database uint64
	// Scanned is the number of rows that were read in full scans or for automatic indexes.
	Scanned int64
	// HasStrictQuotes is the argument of Normalize.
	HasStrictQuotes bool
}

// Statement is the sum of all executions of a statement.
type Statement struct {
	// Text is the result of Normalize.
	Text     string
	database uint64

	mu      sync.Mutex // guards history
	history *history
}

// Total is the content of a Statement.
type Total struct {
	Text          string
	Count, Failed int64
	Duration      time.Duration
	Longest       time.Duration
	Waited        time.Duration
	Rows, Steps   int64
	Database      uint64
	Scanned       int64
}

// statementKey is a text in a database.
type statementKey struct {
	database uint64
	text     string
	// hasStrictQuotes is that of the Use, and false for a normalized text.
	hasStrictQuotes bool
}

// Statements contains the statements that were executed, with a size that is bounded for all databases together.
type Statements struct {
	mu sync.RWMutex // guards the maps
	// began is when the first statement was added. The times of histories count from it.
	began time.Time
	// byText contains the Statement of texts as clients have sent them, so that frequent texts are not normalized again.
	byText     map[statementKey]*Statement
	textBytes  int // of the keys of byText
	normalized map[statementKey]*Statement
}

// Add adds an execution of the statements in text.
func (s *Statements) Add(text string, u Use) {
	key := statementKey{u.Database, text, u.HasStrictQuotes}
	s.mu.RLock()
	found := s.byText[key]
	s.mu.RUnlock()
	if found == nil {
		found = s.find(key)
	}
	one := Total{
		Count: 1, Duration: u.Duration, Longest: u.Duration, Waited: u.Waited, Rows: u.Rows, Steps: u.Steps,
		Scanned: u.Scanned,
	}
	if u.Failed {
		one.Failed = 1
	}
	now := time.Since(s.began)
	found.mu.Lock()
	defer found.mu.Unlock()
	found.history.add(now, one)
}

// find returns the Statement of a text and remembers it.
func (s *Statements) find(key statementKey) *Statement {
	normalized := statementKey{database: key.database, text: Normalize(key.text, key.hasStrictQuotes)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byText == nil || len(s.byText) >= maxTexts || s.textBytes > maxAllTextBytes-maxTextBytes {
		s.byText, s.textBytes = make(map[statementKey]*Statement), 0
	}
	if s.normalized == nil {
		s.normalized, s.began = make(map[statementKey]*Statement), time.Now()
	}
	found := s.normalized[normalized]
	if found == nil {
		if len(s.normalized) >= MaxStatements {
			s.shrink()
		}
		found = &Statement{Text: normalized.text, database: key.database, history: new(history)}
		s.normalized[normalized] = found
	}
	if len(key.text) <= maxTextBytes {
		s.textBytes += len(key.text)
		s.byText[key] = found
	}
	return found
}

// forever is the interval that contains all executions.
const forever time.Duration = math.MaxInt64

// shrink removes half of the statements, see MaxStatements. The caller holds s.mu.
func (s *Statements) shrink() {
	all := func(uint64) bool { return true }
	kept := make(map[statementKey]*Statement)
	for _, t := range append(s.totals(15*time.Minute, MaxStatements/10, all), s.totals(forever, MaxStatements, all)...) {
		if key := (statementKey{database: t.Database, text: t.Text}); len(kept) < MaxStatements/2 {
			kept[key] = s.normalized[key]
		}
	}
	s.normalized = kept
	clear(s.byText)
	s.textBytes = 0
}

// Top returns the statements with the largest total duration, at most limit.
func (s *Statements) Top(limit int) []Total {
	return s.TopOf(limit, func(uint64) bool { return true })
}

// TopOf is Top for the databases whose ids are selected.
func (s *Statements) TopOf(limit int, selected func(database uint64) bool) []Total {
	return s.Recent(forever, limit, selected)
}

// Recent is TopOf for the executions that have ended within an interval. It may extend the interval by about a half.
func (s *Statements) Recent(interval time.Duration, limit int, selected func(database uint64) bool) []Total {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.totals(interval, limit, selected)
}

// totals is Recent for a caller that holds s.mu.
func (s *Statements) totals(interval time.Duration, limit int, selected func(database uint64) bool) []Total {
	all, from := make([]Total, 0, len(s.normalized)), time.Since(s.began)-interval
	for _, one := range s.normalized {
		one.mu.Lock()
		t := one.history.since(from)
		one.mu.Unlock()
		if t.Count > 0 && selected(one.database) {
			t.Text, t.Database = one.Text, one.database
			all = append(all, t)
		}
	}
	slices.SortFunc(all, func(a, b Total) int {
		return cmp.Or(cmp.Compare(b.Duration, a.Duration), strings.Compare(a.Text, b.Text), cmp.Compare(a.Database, b.Database))
	})
	return all[:min(limit, len(all))]
}
