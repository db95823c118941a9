package db

// MaxStatements returns the maximum number of statements of a request, so that other protocols can apply it before they decode one.
func (n *Node) MaxStatements() int { return n.config.MaxStatements }
