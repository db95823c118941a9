package db

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/durable"
	"github.com/rsqld/rsqld/db/internal/node/incident"
)

// shareWait is how long a node with a failed disk tries to tell the other members before it closes.
const shareWait = time.Second

// watchSyncs stops the node when a sync of its log or of a database fails. The fuse has ended all writes by then.
func (n *Node) watchSyncs(ctx context.Context) {
	select {
	case <-n.fuse.Tripped():
	case <-ctx.Done():
	}
	why := n.fuse.Err()
	if why == nil {
		return
	}
	n.log.Error("the node stops because its disk has failed a sync", "node", n.self.Node, "err", why)
	n.replica.Fail(fmt.Errorf("%w; no acknowledged write is lost: repair the disk and start the node again", why))
	n.recordFailedSync(why.Error(), n.markFailedSync())
	brief, cancel := context.WithTimeout(context.Background(), shareWait)
	defer cancel()
	n.incidentSender.Share(brief)
}

// markFailedSync leaves the error of the fuse for the next start, and returns the time of the mark. Unlike the list of
// incidents, it needs no sync.
func (n *Node) markFailedSync() time.Time {
	path := n.dir.File(durable.FailureMark)
	if _, err := os.Stat(path); err != nil {
		if err := os.WriteFile(path, []byte(n.fuse.Err().Error()), 0o600); err != nil {
			n.log.Warn("the next start may not report the failed sync", "node", n.self.Node, "err", err)
		}
	}
	if mark, err := os.Stat(path); err == nil {
		return mark.ModTime()
	}
	return n.config.machine.Clock()
}

// reportFailedSync turns the mark of an earlier process into an incident.
func (n *Node) reportFailedSync() error {
	path := n.dir.File(durable.FailureMark)
	mark, err := os.Stat(path)
	if os.IsNotExist(err) {
		return nil
	} else if err != nil {
		return err
	}
	text, _ := os.ReadFile(path) // the disk may have lost the content
	why, _, _ := strings.Cut(string(text), "\x00")
	n.recordFailedSync(cmp.Or(why, durable.ErrSyncFailed.Error()), mark.ModTime())
	return os.Remove(path)
}

// recordFailedSync records one incident for a mark, and none while one warns: a supervisor may restart the node every
// second.
func (n *Node) recordFailedSync(why string, marked time.Time) {
	if n.incidents.Warns(incident.FailedSync, n.self.Name) {
		return
	}
	n.incidents.Record(incident.Event{
		Kind: incident.FailedSync, Key: fmt.Sprint(n.self.Node, " ", marked.UnixNano()), Node: n.self.Name,
		Text:   "has stopped because " + why,
		Remedy: "check its disk, and the free space of the storage below it; then start it and run `rsqld verify`",
	})
}
