package vector

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// Index is the definition of a vector index:
//
//	CREATE INDEX name ON table (libsql_vector_idx(column, 'option=value', ...)) WHERE condition
type Index struct {
	Table, Column string
	// Options are the further arguments of libsql_vector_idx.
	Options []string
	// Condition selects the rows of a partial index. It is empty for all rows, and may end with a comment.
	Condition string
}

// ParseIndex returns the definition in a statement. ok is false if the statement does not create a vector index.
func ParseIndex(sql string) (index Index, ok bool) {
	s := sqltext.NewScanner(sqltext.Skip(sql))
	if !s.Take("create") {
		return Index{}, false
	}
	if s.Take("unique"); !s.Take("index") {
		return Index{}, false
	}
	t := s.Next()
	for t.Kind != sqltext.End && !t.Is("on") {
		t = s.Next()
	}
	index.Table = nextName(&s)
	if s.Next().Text != "(" || sqltext.FoldName(nextName(&s)) != "libsql_vector_idx" || s.Next().Text != "(" {
		return Index{}, false
	}
	index.Column = nextName(&s)
	for t = s.Next(); t.Text == ","; t = s.Next() {
		index.Options = append(index.Options, nextName(&s))
	}
	if s.Take("asc", "desc"); t.Text != ")" || s.Next().Text != ")" {
		return Index{}, false
	}
	if s.Take("where") {
		index.Condition = s.Rest()
	}
	return index, true
}

// nextName reads a token, and returns it without its quotes if it is a name or a text.
func nextName(s *sqltext.Scanner) string {
	name, _ := s.Next().Name()
	return name
}

// Distance returns the name of the SQL function for the option metric. The other options tune libSQL's approximate index,
// and have no meaning for an exact search.
func (index Index) Distance() (string, error) {
	function := "vector_distance_cos"
	for _, option := range index.Options {
		switch metric, isMetric := strings.CutPrefix(sqltext.FoldName(option), "metric="); {
		case !isMetric:
		case metric == "cosine", metric == "cos":
			function = "vector_distance_cos"
		case metric == "l2":
			function = "vector_distance_l2"
		default:
			return "", fmt.Errorf("a vector index cannot have the metric %+.40q: use cosine or l2", metric)
		}
	}
	return function, nil
}

// tuning contains the options of libSQL's approximate index.
var tuning = []string{"type", "compress_neighbors", "max_neighbors", "alpha", "search_l", "insert_l"}

// CheckIndex returns an error for a CREATE INDEX that calls libsql_vector_idx and is no vector index, or has an unknown
// option. Distance ignores such an option, because stored indexes may have it.
func CheckIndex(sql string) error {
	index, ok := ParseIndex(sql)
	if !ok {
		s := sqltext.NewScanner(sql)
		for previous, t := "", s.Next(); t.Kind != sqltext.End; t = s.Next() {
			if t.Text == "(" && previous == "libsql_vector_idx" {
				return errors.New("write it as CREATE INDEX name ON table (libsql_vector_idx(column)), without other columns or parentheses")
			}
			name, _ := t.Name()
			previous = sqltext.FoldName(name)
		}
	}
	for _, option := range index.Options {
		name, value, _ := strings.Cut(sqltext.FoldName(option), "=")
		if name != "metric" && !slices.Contains(tuning, name) || value == "" || strings.ContainsAny(value, ",=") {
			return fmt.Errorf("%+.60q is not an option: write each as an argument of its own and without spaces, such as 'metric=l2'", option)
		}
	}
	_, err := index.Distance()
	return err
}

// ColumnDimensions returns N for the column types F32_BLOB(N) and FLOAT32(N), and 0 for all others.
func ColumnDimensions(columnType string) int {
	s := sqltext.NewScanner(columnType)
	if !s.Take("f32_blob", "float32") || s.Next().Text != "(" {
		return 0
	}
	n, err := strconv.Atoi(s.Next().Text)
	if err != nil {
		return 0
	}
	return n
}
