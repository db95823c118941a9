package watch

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"time"
)

// roleChanged is the message that a replica logs when its role, its term or its leader changes.
const roleChanged = "role changed"

// sentence returns the kind and the text of the event that a record describes. The text is empty if other events tell the same.
func (r *record) sentence(name func(id string) string) (kind, text string) {
	v := r.values
	node, peer := name(v["node"]), name(v["peer"])
	switch r.message {
	case roleChanged:
		return "election", r.election(node)
	case "configuration changed":
		return "member", members(v["configuration"], name)
	case "admitted a node":
		return "member", fmt.Sprintf("%s joined the cluster. It has no vote yet.", peer)
	case "promoted a learner to voter":
		return "member", fmt.Sprintf("%s has caught up and became a voter.", peer)
	case "transferring leadership":
		return "election", fmt.Sprintf("%s transfers its leadership to %s.", node, peer)
	case "sending a snapshot to a peer":
		return "snapshot", fmt.Sprintf("%s sends a snapshot to %s, because its log no longer has the entries that %s lacks.", node, peer, peer)
	case "snapshot installed":
		return "snapshot", fmt.Sprintf("%s has installed a snapshot up to entry %s.", node, v["index"])
	case "removed entries that conflict with the leader's log":
		return "election", fmt.Sprintf("%s removed the entries from %s to %s, which were never committed.", node, v["index"], v["last"])
	case "slow statement":
		return "slow", fmt.Sprintf("A statement took %s on %s, of which it waited %s for other writers. The command rsqld top lists the statements.",
			inMilliseconds(v["dur"]), node, inMilliseconds(v["waited"]))
	case "the database was restored":
		return "note", fmt.Sprintf("%s has restored the database %s.", node, v["name"])
	case "the database was repaired":
		return "note", fmt.Sprintf("%s has repaired the database %s.", node, v["name"])
	case "node is up":
		return "note", fmt.Sprintf("%s runs.", node)
	}
	kind = "note"
	if r.level >= slog.LevelWarn {
		kind = "problem"
	}
	text = r.message
	if v["err"] != "" {
		text += ": " + v["err"]
	}
	return kind, fmt.Sprintf("%s: %s", node, text)
}

// election describes a change of the role of a node.
func (r *record) election(node string) string {
	term := r.values["term"]
	switch r.values["role"] {
	case "leader":
		if r.took < time.Millisecond {
			return fmt.Sprintf("%s is the leader of term %s.", node, term)
		}
		return fmt.Sprintf("%s has the votes of a majority and is the leader of term %s. The election took %v.", node, term, r.took.Round(time.Millisecond))
	case "pre-candidate":
		return fmt.Sprintf("%s receives no heartbeats, and asks whether the others would vote for it.", node)
	case "candidate":
		if r.values["why"] == "only voter" {
			return ""
		}
		return fmt.Sprintf("%s requests votes for term %s.", node, term)
	}
	switch r.values["why"] {
	case "lost quorum":
		return fmt.Sprintf("%s reaches no majority any more, and steps down.", node)
	case "lost election":
		return fmt.Sprintf("%s did not get a majority of the votes in term %s.", node, term)
	case "yields to another candidate":
		return fmt.Sprintf("%s yields to another candidate.", node)
	}
	return ""
}

// list finds the lists in a configuration such as "voters=[1 2 3] learners=[4]". The numbers are ids.
var list = regexp.MustCompile(`(\w+)=\[([^\]]*)\]`)

// members describes a configuration. The text is empty for a joint one, which another one follows immediately.
func members(configuration string, name func(id string) string) string {
	lists := make(map[string]string)
	for _, found := range list.FindAllStringSubmatch(configuration, -1) {
		ids := strings.Fields(found[2])
		for i, id := range ids {
			ids[i] = name(id)
		}
		lists[found[1]] = strings.Join(ids, ", ")
	}
	switch {
	case lists["voters"] == "" || lists["outgoing"] != "":
		return ""
	case lists["learners"] != "":
		return fmt.Sprintf("The voters are %s. The learners are %s.", lists["voters"], lists["learners"])
	}
	return fmt.Sprintf("The voters are %s.", lists["voters"])
}

// inMilliseconds rounds the text of a duration.
func inMilliseconds(text string) string {
	d, err := time.ParseDuration(text)
	if err != nil {
		return text
	}
	return d.Round(time.Millisecond).String()
}
