package read

import (
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/internal/engine/policy"
)

// Preparers returns the connections of the readers and those of the classifier. It is for the tests of package engine.
func (p *Pool) Preparers() (reading, classifying []*policy.Preparer) {
	return p.reading.preparers(), p.classifier.connections.preparers()
}

func (c *connections) preparers() (all []*policy.Preparer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range slices.AppendSeq(slices.Clone(c.idle), maps.Keys(c.busy)) {
		all = append(all, r.preparer)
	}
	return all
}
