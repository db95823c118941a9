package archive

import (
	"context"
	"crypto/sha256"

	"github.com/rsqld/rsqld/db/internal/archivepb"
	"github.com/rsqld/rsqld/snapshot"
)

// Size returns about the size in bytes of all databases in the snapshot from which a restore of a target begins. It is
// 0 if the manifest is damaged, because the restore then looks for another snapshot. isFinal reports that no entries
// follow, which could make the databases larger or smaller.
func (r *Restorer) Size(ctx context.Context, h *History, t Target) (bytes int64, isFinal bool, err error) {
	p, err := h.plan(t)
	if err != nil {
		return 0, false, err
	}
	var encoded archivepb.Snapshot
	var m snapshot.Manifest
	if err = get(ctx, r.Store, p.base().name+manifest, &encoded); err == nil {
		m, err = decodeManifest(&encoded)
		err = readError(p.base().name, err)
	}
	if isUnreadable(err) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	padding := sha256.Sum256(make([]byte, snapshot.ChunkSize))
	for i, hash := range m.Chunks {
		if _, length := m.Extent(i); hash != padding {
			bytes += int64(length)
		}
	}
	return bytes, p.last == p.base().Index, nil
}
