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
}

// Statement is the sum of all executions of a statement.
type Statement struct {
	// Text is the result of Normalize.
	Text string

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
}

// Statements contains the statements that were executed, with a bounded size.
type Statements struct {
	mu sync.RWMutex // guards the maps; the values are atomic
	// byText contains the Statement of texts as clients have sent them, so that frequent texts are not normalized again.
	byText     map[string]*Statement
	normalized map[string]*Statement
}

// Add adds an execution of the statements in text.
func (s *Statements) Add(text string, u Use) {
	s.mu.RLock()
	found := s.byText[text]
	s.mu.RUnlock()
	if found == nil {
		found = s.find(text)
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
func (s *Statements) find(text string) *Statement {
	normalized := Normalize(text)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byText == nil || len(s.byText) >= maxTexts {
		s.byText = make(map[string]*Statement)
	}
	if s.normalized == nil {
		s.normalized = make(map[string]*Statement)
	}
	found := s.normalized[normalized]
	if found == nil {
		if len(s.normalized) >= MaxStatements {
			s.shrink()
		}
		found = &Statement{Text: normalized}
		s.normalized[normalized] = found
	}
	if len(text) <= MaxStatementBytes {
		s.byText[text] = found
	}
	return found
}

// shrink removes the half of the statements with the smallest total duration. The caller holds s.mu.
func (s *Statements) shrink() {
	all := slices.SortedFunc(maps.Values(s.normalized), func(a, b *Statement) int { return cmp.Compare(a.duration.Load(), b.duration.Load()) })
	for _, one := range all[:len(all)/2] {
		delete(s.normalized, one.Text)
	}
	clear(s.byText)
}

// Top returns the statements with the largest total duration, at most limit.
func (s *Statements) Top(limit int) []Total {
	s.mu.RLock()
	all := make([]Total, 0, len(s.normalized))
	for _, one := range s.normalized {
		all = append(all, Total{Text: one.Text, Count: one.count.Load(), Failed: one.failed.Load(), Duration: time.Duration(one.duration.Load()),
			Longest: time.Duration(one.longest.Load()), Waited: time.Duration(one.waited.Load()), Rows: one.rows.Load(), Steps: one.steps.Load()})
	}
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b Total) int {
		return cmp.Or(cmp.Compare(b.Duration, a.Duration), strings.Compare(a.Text, b.Text))
	})
	return all[:min(limit, len(all))]
}
