package metric

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MaxStatements is the maximum number of different statements in Statements. When it is reached, the half with the
	// smallest total duration is removed.
	MaxStatements = 1000
	// MaxStatementBytes is the maximum length of a statement in Statements. Statements that begin equally up to there are
	// counted together.
	MaxStatementBytes = 1 << 10
	// maxTexts is the maximum number of texts whose Statement is remembered.
	maxTexts = 4000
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
}

// Statement is the sum of all executions of a statement.
type Statement struct {
	// Text is the result of Normalize.
	Text     string
	database uint64

	count, failed, duration, longest, waited, rows, steps atomic.Int64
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
}

// statementKey is a text in a database.
type statementKey struct {
	database uint64
	text     string
}

// Statements contains the statements that were executed, with a size that is bounded for all databases together.
type Statements struct {
	mu sync.RWMutex // guards the maps; the values are atomic
	// byText contains the Statement of texts as clients have sent them, so that frequent texts are not normalized again.
	byText     map[statementKey]*Statement
	normalized map[statementKey]*Statement
}

// Add adds an execution of the statements in text.
func (s *Statements) Add(text string, u Use) {
	key := statementKey{u.Database, text}
	s.mu.RLock()
	found := s.byText[key]
	s.mu.RUnlock()
	if found == nil {
		found = s.find(key)
	}
	found.count.Add(1)
	found.duration.Add(int64(u.Duration))
	found.rows.Add(u.Rows)
	found.steps.Add(u.Steps)
	if u.Waited > 0 {
		found.waited.Add(int64(u.Waited))
	}
	if u.Failed {
		found.failed.Add(1)
	}
	for longest := found.longest.Load(); int64(u.Duration) > longest && !found.longest.CompareAndSwap(longest, int64(u.Duration)); {
		longest = found.longest.Load()
	}
}

// find returns the Statement of a text and remembers it.
func (s *Statements) find(key statementKey) *Statement {
	normalized := statementKey{key.database, Normalize(key.text)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byText == nil || len(s.byText) >= maxTexts {
		s.byText = make(map[statementKey]*Statement)
	}
	if s.normalized == nil {
		s.normalized = make(map[statementKey]*Statement)
	}
	found := s.normalized[normalized]
	if found == nil {
		if len(s.normalized) >= MaxStatements {
			s.shrink()
		}
		found = &Statement{Text: normalized.text, database: key.database}
		s.normalized[normalized] = found
	}
	if len(key.text) <= MaxStatementBytes {
		s.byText[key] = found
	}
	return found
}

// shrink removes the half of the statements with the smallest total duration. The caller holds s.mu.
func (s *Statements) shrink() {
	all := slices.SortedFunc(maps.Values(s.normalized), func(a, b *Statement) int { return cmp.Compare(a.duration.Load(), b.duration.Load()) })
	for _, one := range all[:len(all)/2] {
		delete(s.normalized, statementKey{one.database, one.Text})
	}
	clear(s.byText)
}

// Top returns the statements with the largest total duration, at most limit.
func (s *Statements) Top(limit int) []Total {
	return s.TopOf(limit, func(uint64) bool { return true })
}

// TopOf is Top for the databases whose ids are selected.
func (s *Statements) TopOf(limit int, selected func(database uint64) bool) []Total {
	s.mu.RLock()
	all := make([]Total, 0, len(s.normalized))
	for _, one := range s.normalized {
		if !selected(one.database) {
			continue
		}
		all = append(all, Total{Text: one.Text, Database: one.database, Count: one.count.Load(), Failed: one.failed.Load(), Duration: time.Duration(one.duration.Load()),
			Longest: time.Duration(one.longest.Load()), Waited: time.Duration(one.waited.Load()), Rows: one.rows.Load(), Steps: one.steps.Load()})
	}
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b Total) int {
		return cmp.Or(cmp.Compare(b.Duration, a.Duration), strings.Compare(a.Text, b.Text), cmp.Compare(a.Database, b.Database))
	})
	return all[:min(limit, len(all))]
}
