package db

// updateFitness reports to the consensus core whether this node may lead.
func (n *Node) updateFitness() {
	n.fitness.Lock()
	defer n.fitness.Unlock()
	wrong, _ := n.clock.State()
	if unfit := wrong || n.engine.Quarantined() != nil || n.disk.OutOfSpace(); unfit != n.unfit {
		n.unfit = unfit
		n.replica.SetFit(!unfit) // wakes the replica
	}
}
