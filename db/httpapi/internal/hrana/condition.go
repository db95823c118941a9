package hrana

import (
	"errors"
	"fmt"
	"slices"
)

// condition decides whether a step of a batch is executed.
type condition struct {
	Type  string      `json:"type"`
	Step  *int        `json:"step"`
	Cond  *condition  `json:"cond"`
	Conds []condition `json:"conds"`
}

// check returns an error if the condition of a step is invalid, refers to a step that does not precede it, or has more
// than depth levels.
func (c *condition) check(step, depth int) error {
	if depth == 0 {
		return fmt.Errorf("its condition has more than %d levels", maxConditionDepth)
	}
	switch c.Type {
	case "ok", "error":
		if c.Step == nil || *c.Step < 0 || *c.Step >= step {
			return fmt.Errorf("its condition of type %s does not name an earlier step", c.Type)
		}
	case "not":
		if c.Cond == nil {
			return errors.New("its condition of type not has no field cond")
		}
		return c.Cond.check(step, depth-1)
	case "and", "or":
		for i := range c.Conds {
			if err := c.Conds[i].check(step, depth-1); err != nil {
				return err
			}
		}
	case "is_autocommit":
	default:
		return fmt.Errorf("its condition has the unknown type %.64q", c.Type)
	}
	return nil
}

// outcome is the outcome of a step.
type outcome uint8

const (
	stepSkipped outcome = iota
	stepSucceeded
	stepFailed
)

// holds reports whether the condition is true.
func (c *condition) holds(outcomes []outcome, autocommit bool) bool {
	each := func(d condition) bool { return d.holds(outcomes, autocommit) }
	switch c.Type {
	case "ok":
		return outcomes[*c.Step] == stepSucceeded
	case "error":
		return outcomes[*c.Step] == stepFailed
	case "not":
		return !c.Cond.holds(outcomes, autocommit)
	case "and":
		return !slices.ContainsFunc(c.Conds, func(d condition) bool { return !each(d) })
	case "or":
		return slices.ContainsFunc(c.Conds, each)
	}
	return autocommit
}

// follows reports whether the condition is that of a step which continues a transaction: it is true if all steps from
// begin to the previous one have succeeded, and false if the previous one has not.
func (c *condition) follows(begin, previous int) bool {
	switch {
	case c == nil:
		return false
	case c.Type == "ok":
		return *c.Step == previous
	case c.Type != "and":
		return false
	}
	depends := false
	for i := range c.Conds {
		d := &c.Conds[i]
		if d.follows(begin, previous) {
			depends = true
		} else if !(d.Type == "ok" && *d.Step >= begin) && !(d.Type == "not" && d.Cond.Type == "is_autocommit") {
			return false
		}
	}
	return depends
}
