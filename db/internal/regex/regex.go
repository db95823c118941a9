package regex

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/rsqld/rsqld/db/internal/ucd"
)

// MaxBytes and maxSize are the maximum length and the maximum number of elements of a pattern, in which a{100} has 100
// elements.
const (
	MaxBytes = 10_000
	maxSize  = 2000
)

// For a pattern that begins with ^, package regexp builds a second program with a copy of a class for each element:
// 10 MB for ^\pL{1,490}$. Above this product of elements and bytes, an empty group before the pattern prevents that.
const maxOnePass = 8 << 10

// Compile compiles a pattern in the syntax of package regexp. size is the number of its elements, also if they are too
// many.
func Compile(source string, edition ucd.Edition) (_ *regexp.Regexp, size int, _ error) {
	if len(source) > MaxBytes {
		return nil, 0, fmt.Errorf("a regular expression of %d bytes is too long, the limit is %d", len(source), MaxBytes)
	}
	if err := checkSyntax(source, edition); err != nil {
		return nil, 0, err
	}
	explicit, shape, err := rewrite(source, edition)
	if err != nil {
		return nil, 0, err
	}
	parsed, err := syntax.Parse(shape, syntax.Perl)
	if err != nil {
		return nil, 0, err
	}
	size = elements(parsed)
	if size > maxSize {
		return nil, size, fmt.Errorf("a regular expression with %d elements is too large, the limit is %d",
			size, maxSize)
	}
	if size*len(explicit) > maxOnePass {
		if compiled, err := regexp.Compile("()" + explicit); err == nil { // unless it now nests too deeply
			return compiled, size, nil
		}
	}
	compiled, err := regexp.Compile(explicit)
	return compiled, size, err
}

// escapes matches the name of a class, and all other escapes so that it stays in step with them.
var escapes = regexp.MustCompile(`(?s)\\(?:[pP]\{\^?([\w -]+)\}|Q.*?(?:\\E|$)|.)`)

// checkSyntax returns the error that package syntax would return if it knew the classes of the edition. It replaces
// each name by one of the same length that every Go knows, or none.
func checkSyntax(source string, edition ucd.Edition) error {
	neutral := []byte(source)
	for _, match := range escapes.FindAllStringSubmatchIndex(source, -1) {
		if match[2] < 0 {
			continue
		}
		name := neutral[match[2]:match[3]]
		_, exists := edition.Class(string(name), false)
		copy(name, strings.Repeat("_", len(name)))
		if exists {
			name[0] = 'Z'
		}
	}
	_, err := syntax.Parse(string(neutral), syntax.Perl)
	if failed, is := errors.AsType[*syntax.Error](err); is {
		if i := strings.Index(string(neutral), failed.Expr); i >= 0 {
			failed.Expr = source[i : i+len(failed.Expr)]
		}
	}
	return err
}

// elements returns approximately the number of instructions of a compiled expression.
func elements(e *syntax.Regexp) int {
	count := 1
	switch e.Op {
	case syntax.OpLiteral:
		count = len(e.Rune)
	case syntax.OpRepeat:
		return elements(e.Sub[0]) * max(e.Min, e.Max, 1)
	}
	for _, part := range e.Sub {
		count += elements(part)
	}
	return count
}
