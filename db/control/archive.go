package control

import "context"

// ArchivedSnapshot identifies a snapshot in the archive of a cluster.
type ArchivedSnapshot struct {
	Epoch string `column:"epoch"`
	Index uint64 `column:"index"`
}

// ArchiveSnapshot has the leader add a snapshot of all databases to its archive, and waits until that is stored.
func (c Client) ArchiveSnapshot(ctx context.Context) (ArchivedSnapshot, error) {
	return queryOne[ArchivedSnapshot](ctx, c, "archive")
}
