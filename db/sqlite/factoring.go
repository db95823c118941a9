package sqlite

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/rsqld/rsqld/db/sqltext"
)

// SQLite computes the constant operands of a statement once, before its loops. To find equal ones, it compares each
// with all before it, so a CASE with 100,000 arms takes most of a minute to compile, and cannot be interrupted. SQLite
// has no option for this factoring. The authorizer, which it calls before it compiles the expressions, clears the flag
// of the compiler.

// maxFactored is the maximum number of constant operands of a statement that is compiled with factoring.
const maxFactored = 2000

// LimitFactoring sets whether statements with thousands of constant operands are compiled in linear time. They then
// compute their constants at each use, which changes their steps but not their rows. It needs an authorizer, and
// does not affect cached statements.
func (c *Conn) LimitFactoring(on bool) { c.limitsFactoring = on && !c.basic }

// hasManyOperands reports whether a statement has too many constants for factoring. SQLite does not factor those of a
// row of VALUES that has only constants, and those of such a list after IN unless it is short.
func hasManyOperands(sql string) bool {
	if len(sql) <= 2*maxFactored {
		return false
	}
	const shortList = 2
	var previous sqltext.Token
	operands, depth, rowsDepth := 0, 0, -1 // rowsDepth is that of the list of VALUES that is being read
	s := sqltext.NewScanner(sql)
	for t := s.Next(); t.Kind != sqltext.End && operands <= maxFactored; previous, t = t, s.Next() {
		if depth == rowsDepth && t.Text != "(" && t.Text != "," {
			rowsDepth = -1
		}
		switch {
		case isConstant(t), t.Text[0] == '"': // a name in double quotes may be a text
			operands++
		case t.Is("values"):
			rowsDepth = depth
		case t.Text == ")":
			depth--
		case t.Text == "(":
			after := s
			if n := plainList(&after); n > 0 && depth == rowsDepth || n > shortList && previous.Is("in") {
				s = after
			} else {
				depth++
			}
		}
	}
	return operands > maxFactored
}

// plainList reads a list after its opening parenthesis. It returns the number of its elements, or 0 unless all are
// constants.
func plainList(s *sqltext.Scanner) int {
	for count := 1; ; count++ {
		t := s.Next()
		if t.Text == "-" || t.Text == "+" {
			t = s.Next()
		}
		if !isConstant(t) {
			return 0
		}
		switch s.Next().Text {
		case ",":
		case ")":
			return count
		default:
			return 0
		}
	}
}

// isConstant reports whether a token is a literal or a parameter.
func isConstant(t sqltext.Token) bool {
	switch t.Kind {
	case sqltext.Number, sqltext.String, sqltext.Blob, sqltext.Parameter:
		return true
	}
	return t.Is("null", "true", "false")
}

// stopFactoring clears Parse.okConstFactor of the statement that is being compiled. SelfTest checks its position.
func (c *Conn) stopFactoring() {
	const okConstFactor = 7
	if p := *c.lib.Parse.of(c.db); p != 0 {
		fields, bit := c.lib.parseBit(p, okConstFactor)
		*fields &^= bit
	}
}

// parseBit returns the bit fields of a Parse, and the mask of the one at a position.
func (l *Library) parseBit(parse uintptr, position int) (fields *uint16, mask uint16) {
	if isBigEndian := binary.NativeEndian.Uint16([]byte{0, 1}) == 1; isBigEndian {
		position = 15 - position
	}
	return at[uint16](parse + uintptr(l.Extended.OnConflict+2)&^1), 1 << position
}

// testFactoring checks that stopFactoring makes a constant part of the program before its end.
func testFactoring(c *Conn, _ *Clock) error {
	if c.basic {
		return nil
	}
	c.SetAuthorizer("", func(Action) Decision { return Allow })
	c.LimitFactoring(true)
	var errs []error
	for _, arms := range []int{1, maxFactored + 1} {
		s, _, err := c.Prepare("SELECT CASE random()" + strings.Repeat(" WHEN 0 THEN 0", arms) + " END")
		if err != nil {
			return err
		}
		if factored := s.factored(); (factored > 0) != (arms == 1) {
			errs = append(errs, fmt.Errorf("a CASE with %d arms has %d factored constants", arms, factored))
		}
		s.Release()
	}
	return errors.Join(errs...)
}

// factored returns the number of integers that the program loads before its loops. That code is at its end.
func (s *Stmt) factored() (count int) {
	program := s.c.lib.program(s.handle)
	for _, op := range program[program[0].p2:] {
		if op.opcode == s.c.lib.Extended.Opcodes.Integer {
			count++
		}
	}
	return count
}
