package explore

import (
	"fmt"
	"iter"
)

// Path is one sequence of choices.
type Path struct {
	choices []choice
	made    int
}

type choice struct{ taken, of int }

// All yields each path once, depth first.
func All() iter.Seq[*Path] {
	return func(yield func(*Path) bool) {
		for p := new(Path); yield(p) && p.advance(); {
		}
	}
}

// advance changes the last choice that has an untried option, and reports whether there is one.
func (p *Path) advance() bool {
	if p.made < len(p.choices) {
		panic(fmt.Sprintf("the case is not deterministic: it has made only %d of the choices %v", p.made, p.choices))
	}
	for i := p.made - 1; i >= 0; i-- {
		if c := &p.choices[i]; c.taken+1 < c.of {
			c.taken++
			p.choices, p.made = p.choices[:i+1], 0
			return true
		}
	}
	return false
}

// Choose returns the option that a path takes.
func Choose[T any](p *Path, options ...T) T {
	if p.made == len(p.choices) {
		p.choices = append(p.choices, choice{of: len(options)})
	}
	c := p.choices[p.made]
	if c.of != len(options) {
		panic(fmt.Sprintf("the case is not deterministic: choice %d of %v now has %v", p.made, p.choices, options))
	}
	p.made++
	return options[c.taken]
}
