package rqlite

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/shape"
)

// The memory of decoded parts in bytes of a text, of which Options.Hold counts four copies.
const (
	statementBytes = 48
	argumentBytes  = 16
)

var errManyStatements = errors.New("too many statements")

// admit checks the number of statements in a JSON body, and takes the memory for decoding it.
func (c *call) admit(body []byte) error {
	counts := shape.Of(body)
	statements, arguments := counts.Outer[0]+1, counts.Outer[1]+counts.Members
	if statements > c.MaxStatements {
		return fmt.Errorf("%w: a request holds %d and may hold %d (limit max_statements): send several; "+
			"to load rows, put 1,000 into each INSERT", errManyStatements, statements, c.MaxStatements)
	}
	return c.hold(statementBytes*statements + argumentBytes*arguments)
}

// admitWrites takes the memory for the results of texts that may be one log entry. The node would refuse too many statements
// only after it has compiled them.
func (c *call) admitWrites(statements []driver.Statement) error {
	count := 0
	for _, s := range statements {
		count += countStatements(s.SQL) - 1
	}
	return c.hold(statementBytes * count)
}

func (c *call) hold(bytes int) error {
	c.held += bytes
	if err := c.Hold(c.request, c.held); err != nil {
		return &httpError{http.StatusTooManyRequests, err.Error()}
	}
	return nil
}
