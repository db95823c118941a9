package metric

import (
	"slices"
	"time"
)

// maxPeriods bounds the memory of a history.
const maxPeriods = 64

// period contains the executions of a statement that have ended from its first to its last second.
type period struct {
	first, last time.Duration
	sums        Total
}

// history contains the executions of a statement, the oldest first. Its periods grow with their age, so that it can sum
// the last seconds as well as the last weeks.
type history []period

// add adds an execution that has ended at a time.
func (h *history) add(now time.Duration, one Total) {
	now = now.Truncate(time.Second)
	if len(*h) == 0 || (*h)[len(*h)-1].last < now {
		if len(*h) == maxPeriods {
			*h = h.merged(now)
		}
		*h = append(*h, period{first: now, last: now})
	}
	(*h)[len(*h)-1].sums.add(one)
}

// merged joins the two neighbours that are the shortest for their age.
func (h history) merged(now time.Duration) history {
	cost := func(i int) float64 { return float64(h[i+1].last-h[i].first) / float64(now-h[i+1].last) }
	best := 0
	for i := 1; i < len(h)-1; i++ {
		if cost(i) < cost(best) {
			best = i
		}
	}
	h[best].last = h[best+1].last
	h[best].sums.add(h[best+1].sums)
	return slices.Delete(h, best+1, best+2)
}

// since sums the periods that contain a time or follow it.
func (h history) since(from time.Duration) (sum Total) {
	for _, p := range h {
		if p.last+time.Second > from {
			sum.add(p.sums)
		}
	}
	return sum
}

func (t *Total) add(other Total) {
	t.Count += other.Count
	t.Failed += other.Failed
	t.Duration += other.Duration
	t.Longest = max(t.Longest, other.Longest)
	t.Waited += other.Waited
	t.Rows += other.Rows
	t.Steps += other.Steps
	t.Scanned += other.Scanned
}
