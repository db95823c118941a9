package repl

import "time"

// Each commit writes every page of an index that it has changed, which is one page for each row if the keys have no
// order. A load therefore sends many INSERTs in one request. Other writers of the database wait for that request, so it
// grows only while there are none.
const (
	// requestTime is the time that a request should take at most.
	requestTime = time.Second
	// firstRequests is the number of requests with one INSERT during which a load looks for other writers at its start.
	firstRequests = 8
	// manyInserts is the size from which a request is large.
	manyInserts = 16
	// quietTime is the time without other writers after which the requests grow again.
	quietTime = 5 * time.Second
)

// pace decides how many INSERTs the next request of a load has.
type pace struct {
	// countWrites returns the number of writes that the cluster has executed in the database, if the user may know it.
	countWrites func() (count uint64, isKnown bool)
	// inserts is the size of a request. ceiling bounds it after a refusal, unless it is 0.
	inserts, ceiling int
	// isGrowing reports that inserts has about doubled at its last change.
	isGrowing bool
	// probes reports that the next request has one INSERT. It follows each large one, because a writer that has waited
	// for that comes after it in the log, and must be noticed before it waits again.
	probes bool

	// index is the log index of the last request.
	index uint64
	// requests counts those since the last look for other writers, and hasGap reports that the log has other entries
	// between them. They may belong to any database.
	requests uint64
	hasGap   bool
	// writes is the result of countWrites at the last look, if knowsWrites is set.
	writes                  uint64
	knowsWrites, hasCounted bool
	// nextLook is the end of the quiet time.
	nextLook time.Time
}

func newPace(countWrites func() (uint64, bool)) *pace {
	return &pace{countWrites: countWrites, inserts: 1}
}

// next returns the most INSERTs of the next request.
func (p *pace) next() int {
	if p.probes {
		return 1
	}
	return p.inserts
}

// later returns the expected size of the request after that.
func (p *pace) later() int {
	if p.isGrowing {
		return 2 * p.inserts
	}
	return p.inserts
}

// succeeded records a request with a number of INSERTs that has become the entry at index.
func (p *pace) succeeded(inserts int, index uint64, began, now time.Time) {
	p.hasGap = p.hasGap || index == 0 || p.index != 0 && index != p.index+1
	p.index, p.requests = index, p.requests+1
	wasProbe := p.probes
	p.probes = inserts >= manyInserts
	if p.inserts == 1 && (p.requests < firstRequests || now.Before(p.nextLook)) {
		return
	}
	// The first count cannot be compared. Another one follows soon.
	isFirstCount := !p.hasCounted
	if !p.wasAlone() {
		p.inserts, p.isGrowing = 1, false
		if !isFirstCount || !p.knowsWrites {
			p.nextLook = now.Add(quietTime)
		}
		return
	}
	if wasProbe {
		return
	}
	before := p.inserts
	fitting := int64(inserts) * int64(requestTime) / max(1, int64(now.Sub(began)))
	p.inserts = int(max(1, min(fitting, int64(max(2*inserts, p.inserts)))))
	if p.ceiling > 0 {
		p.inserts = min(p.inserts, p.ceiling)
	}
	p.isGrowing = 2*p.inserts > 3*before
}

// wasAlone reports whether it is certain that nobody else has written to the database since its last call.
func (p *pace) wasAlone() bool {
	expected, wasKnown, hadGap := p.writes+p.requests, p.knowsWrites, p.hasGap
	p.writes, p.requests, p.hasGap = expected, 0, false
	if !hadGap {
		return true
	}
	p.writes, p.knowsWrites = p.countWrites()
	p.hasCounted = true
	return wasKnown && p.knowsWrites && p.writes == expected
}

// refused records that the cluster has refused a request with several INSERTs.
func (p *pace) refused(inserts int) { p.inserts, p.ceiling, p.isGrowing = 1, inserts/2, false }
