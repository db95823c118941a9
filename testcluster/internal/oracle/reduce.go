package oracle

import "slices"

// maxAttempts bounds the runs of one reduction.
const maxAttempts = 250

// reduction makes a script shorter as long as it still fails.
type reduction struct {
	script
	fails    func(script) bool
	attempts int
}

// reduce returns a script for which fails is still true, with fewer options, requests and statements.
func reduce(s script, fails func(script) bool) script {
	r := reduction{script: s, fails: fails}
	r.try(func(s *script) { s.noise = false })
	r.try(func(s *script) { s.light = "" })
	r.try(func(s *script) { s.feed = false })
	for _, size := range []int{24, 8, 3, 1} {
		r.removeRequests(size, func(s *script) *[]request { return &s.requests })
	}
	r.removeRequests(1, func(s *script) *[]request { return &s.schema })
	for i := range r.requests {
		if r.requests[i].restart != 0 {
			r.try(func(s *script) { s.requests[i].restart = 0 })
		}
		for j := len(r.requests[i].statements) - 1; j >= 0 && len(r.requests[i].statements) > 1; j-- {
			r.try(func(s *script) {
				s.requests[i].statements = slices.Delete(slices.Clone(s.requests[i].statements), j, j+1)
			})
		}
	}
	return r.script
}

// removeRequests tries to remove each run of size requests from a list of the script, beginning at its end.
func (r *reduction) removeRequests(size int, list func(*script) *[]request) {
	for end := len(*list(&r.script)); end > 0; end -= size {
		r.try(func(s *script) { *list(s) = slices.Delete(*list(s), max(end-size, 0), end) })
	}
}

// try keeps a change if the script still fails with it.
func (r *reduction) try(change func(*script)) {
	changed := script{r.options, slices.Clone(r.schema), slices.Clone(r.requests)}
	change(&changed)
	if r.attempts++; r.attempts <= maxAttempts && r.fails(changed) {
		r.script = changed
	}
}
