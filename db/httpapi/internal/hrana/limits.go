package hrana

import (
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/rsqld/rsqld/db/httpapi/internal/shape"
	"github.com/rsqld/rsqld/db/sqltext"
)

// Limits of what a body expands to.
const (
	// maxValues is the maximum number of commas outside of the texts in a body.
	maxValues = 2 << 20
	// maxStatements is the maximum number of statements of an HTTP request. It is above the highest max_statements, which limits
	// each atomic request in it.
	maxStatements = 200_000
	// maxSQL is the maximum size in bytes of the statements of an HTTP request, where a stored text counts at each use.
	maxSQL = 64 << 20
	// parameterBytes is what a parameter without an argument counts for maxSQL.
	parameterBytes = 128
	// maxStoredByUser is the maximum size in bytes of the stored texts of all streams of a user.
	maxStoredByUser = 32 << 20
)

// The memory of decoded parts in bytes of a text, of which Options.Hold counts four copies.
const (
	elementBytes   = 32       // an element of an array, or an object
	statementBytes = 128      // a step with its condition, and its result or short error
	smallExpansion = 16 << 10 // needs no memory of its own
)

// expansion counts what the body of an HTTP request expands to, and takes the memory for it.
type expansion struct {
	take            func(size int) error // Options.Hold
	statements, sql int
	body            int // bytes
	held            int // bytes that are taken for decoded parts
}

// hold takes memory for a response of a size in bytes.
func (e *expansion) hold(size int) error { return e.take(e.held + size) }

// admitBody takes the memory for decoding a body.
func (e *expansion) admitBody(body []byte) *refusal {
	e.body = len(body)
	counts := shape.Of(body)
	if counts.Commas > maxValues {
		return tooLarge(fmt.Errorf("the body has too many values: it may have %d (limit http_values); send several requests", maxValues))
	}
	return e.admit(elementBytes * counts.Elements())
}

// admitRequests refuses requests whose statements exceed the limits, as far as their texts are in the body.
func (e *expansion) admitRequests(o outline) *refusal {
	var all expansion
	for sql := range o.sql() {
		if err := all.add(sql); err != nil {
			return tooLarge(err)
		}
	}
	return e.admit(statementBytes * max(all.statements, len(o)))
}

func (e *expansion) admit(bytes int) *refusal {
	if e.held += bytes; e.held <= smallExpansion {
		return nil
	}
	if err := e.hold(0); err != nil {
		return &refusal{status: http.StatusTooManyRequests, code: "TOO_MANY_REQUESTS", message: err.Error()}
	}
	return nil
}

// add counts a text. One without a statement counts as one.
func (e *expansion) add(sql string) error {
	if e.sql += len(sql); e.sql > maxSQL {
		return fmt.Errorf("the statements have more than %d bytes, with each use of a stored text and each parameter without an argument (limit http_sql): send several requests", maxSQL)
	}
	before := e.statements
	for range sqltext.Statements(sql) {
		if e.statements++; e.statements > maxStatements {
			break
		}
	}
	if e.statements = max(e.statements, before+1); e.statements > maxStatements {
		return fmt.Errorf("the request has more than %d statements (limit http_statements): send several requests", maxStatements)
	}
	return nil
}

// use counts a text before it is executed or described. An earlier HTTP request may have stored it.
func (e *expansion) use(sql string, arguments int) *failure {
	e.addParameters(sql, arguments)
	err := e.add(sql)
	if need := statementBytes * e.statements; err == nil && need > max(e.held, smallExpansion) {
		if err = e.take(need); err == nil {
			e.held = need
		}
	}
	if err != nil {
		return &failure{Code: codeTooLarge, Message: err.Error()}
	}
	return nil
}

// addParameters counts the parameters that exceed the arguments. The size of the body does not limit the work for them, because
// ?32766 stands for as many.
func (e *expansion) addParameters(sql string, arguments int) {
	if e.sql > maxSQL || !strings.Contains(sql, "?") {
		return
	}
	for one := range sqltext.Statements(sql) {
		if e.sql += parameterBytes * max(len(sqltext.Parameters(one))-arguments, 0); e.sql > maxSQL {
			return
		}
	}
}

func tooLarge(err error) *refusal {
	return &refusal{status: http.StatusRequestEntityTooLarge, code: "REQUEST_TOO_LARGE", message: err.Error()}
}

// storedSizes contains the size of the stored texts of each user.
type storedSizes struct {
	limit int // of total, or 0

	mu    sync.Mutex // guards the fields below
	bytes map[string]int
	total int
}

// add changes the size of a user's texts, unless it would exceed maxStoredByUser or the limit for all users.
func (s *storedSizes) add(user string, bytes int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch size := s.bytes[user] + bytes; {
	case size > maxStoredByUser, s.limit > 0 && s.total+bytes > s.limit:
		return false
	case size == 0:
		delete(s.bytes, user)
	default:
		s.bytes[user] = size
	}
	s.total += bytes
	return true
}

// refusal returns the error of a text that add has refused.
func (s *storedSizes) refusal() *failure {
	exceeded := fmt.Sprintf("of this user exceed %d bytes (limit stored_sql)", maxStoredByUser)
	if s.limit > 0 {
		exceeded += fmt.Sprintf(", or those of all users %d (--memory of the proxy)", s.limit)
	}
	message := "the stored texts of all streams " + exceeded + ": remove some with close_sql"
	return &failure{Code: codeInput, Message: message}
}
