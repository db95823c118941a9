package heal

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rsqld/rsqld/db/datadir"
	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/raft"
)

const (
	historyFile = "healed.json"
	// maxIncidents is the number of incidents beyond which the oldest closed ones are forgotten.
	maxIncidents = 100
)

// Kind tells why a copy is or may be wrong.
type Kind string

// The kinds of incidents.
const (
	Damaged  Kind = "damaged"  // the copy cannot be read, or cannot follow the log
	Diverged Kind = "diverged" // a majority has another copy
	Disputed Kind = "disputed" // the copies differ, and none has a majority
	// Contested is about the entry Found, up to which other nodes have or may have had other results or rows. It names
	// no database, and is closed from the beginning.
	Contested Kind = "contested"
)

// Incident is a time in which this node's copy of a database was or may have been wrong.
type Incident struct {
	Database model.DatabaseID `json:"database"`
	Name     string           `json:"name"`
	Kind     Kind             `json:"kind"`
	Reason   string           `json:"reason"`
	// Time is when the node has noticed it.
	Time time.Time `json:"time"`
	// Since is the last entry at which a consistency check has confirmed the copy, or 0. Found is the entry at which
	// the fault was noticed. Repaired is the applied index after the repair, and 0 while the incident is open.
	Since    raft.Index `json:"since"`
	Found    raft.Index `json:"found"`
	Repaired raft.Index `json:"repaired,omitempty"`
	// Replaced reports that another file has taken the place of the copy. Kept is the path of the old one in the data
	// directory, or empty if there is none.
	Replaced bool   `json:"replaced,omitempty"`
	Kept     string `json:"kept,omitempty"`
	// Results reports that writes had other results than on other nodes. Acknowledged reports that this node has led
	// at that time, so that clients have probably received its results.
	Results      bool `json:"results,omitempty"`
	Acknowledged bool `json:"acknowledged,omitempty"`
	// Stopped reports that the node refuses requests to a disputed database.
	Stopped bool `json:"stopped,omitempty"`
	// Sound contains the voters that had the right copy.
	Sound []raft.ID `json:"sound,omitempty"`
	// Dissenters are the members whose copies have differed from a disputed one.
	Dissenters []raft.ID `json:"dissenters,omitempty"`
	// Overruling is the verdict that is the reason of the incident, or zero.
	Overruling Overruling `json:"overruling,omitzero"`
}

// IsOpen reports whether the copy is still in question.
func (in Incident) IsOpen() bool { return in.Repaired == 0 }

func (in Incident) isDispute() bool { return in.IsOpen() && in.Kind == Disputed }

// endsWith reports whether the incident is a dispute that ends if a comparison at an index confirms the copy.
func (in Incident) endsWith(at raft.Index, onlyResults bool) bool {
	return in.isDispute() && !in.Replaced && in.Found <= at && (in.Results || !onlyResults)
}

// IncidentRow is a row of the verb incidents.
type IncidentRow struct {
	Incident Incident `column:"incident,json"`
}

// origin tells where the copy of a database comes from.
type origin struct {
	// Source is the node that has sent it. It is 0 if this node has computed it, or if a check has confirmed it since.
	Source raft.ID `json:"source,omitempty"`
	// Earlier is the Source before the last replacement or confirmation.
	Earlier raft.ID `json:"earlier,omitempty"`
	// IsFirst reports that the node had no data before, and that no check has confirmed any copy since.
	IsFirst bool `json:"first,omitempty"`
	// Received is the applied index at its installation. Confirmed is the index of the last check that found it right.
	Received  raft.Index `json:"received,omitempty"`
	Confirmed raft.Index `json:"confirmed,omitempty"`
}

func (o origin) precedes(at raft.Index) bool { return o.Received < at && o.Confirmed < at }

// records is the content of historyFile.
type records struct {
	// Incidents has at most one open incident for each database.
	Incidents []Incident                  `json:"incidents,omitempty"`
	Origins   map[model.DatabaseID]origin `json:"origins,omitempty"`
	// stopped contains the names of the databases with Incident.Stopped, for which each request asks.
	stopped map[model.DatabaseID]string
}

// openOf returns the open incident of a database, or nil.
func (r *records) openOf(id model.DatabaseID) *Incident {
	for i := range r.Incidents {
		if in := &r.Incidents[i]; in.Database == id && in.IsOpen() {
			return in
		}
	}
	return nil
}

// History is the durable record of what has happened to the copies of one node. Readers take no lock.
type History struct {
	dir *datadir.Dir
	log *slog.Logger
	now func() time.Time

	// current is replaced and never modified.
	current atomic.Pointer[records]
	mu      sync.Mutex // serializes changes
	// stored is the last content that was written to the file.
	stored []byte
}

// OpenHistory reads the history of a node. If the file is damaged, it logs that and begins a new one.
func OpenHistory(dir *datadir.Dir, log *slog.Logger, now func() time.Time) *History {
	h, r := &History{dir: dir, log: log, now: now, stored: []byte("{}\n")}, new(records)
	text, err := os.ReadFile(dir.File(historyFile))
	if err == nil {
		h.stored, err = text, json.Unmarshal(text, r)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the record of earlier healings", "file", dir.File(historyFile), "err", err)
		r = new(records)
	}
	h.publish(r)
	return h
}

func (h *History) publish(r *records) {
	r.stopped = make(map[model.DatabaseID]string)
	for _, in := range r.Incidents {
		if in.Stopped && in.isDispute() {
			r.stopped[in.Database] = in.Name
		}
	}
	h.current.Store(r)
}

// Incidents returns the open incidents and the recent closed ones, the oldest first. The caller must not change them.
func (h *History) Incidents() []Incident { return h.current.Load().Incidents }

// change calls f with a copy of the records, which then replaces them. A full disk must not prevent a healing, so a
// failure to store them is only logged, and the next change tries again.
func (h *History) change(f func(*records)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := &records{Incidents: slices.Clone(h.Incidents()), Origins: make(map[model.DatabaseID]origin)}
	maps.Copy(r.Origins, h.current.Load().Origins)
	f(r)
	excess := len(r.Incidents) - maxIncidents
	r.Incidents = slices.DeleteFunc(r.Incidents, func(in Incident) bool {
		if excess <= 0 || in.IsOpen() {
			return false
		}
		excess--
		return true
	})
	defer h.publish(r)
	text, err := json.Marshal(r)
	text = append(text, '\n')
	if err == nil && !bytes.Equal(text, h.stored) {
		err = h.dir.Replace(historyFile, text)
	}
	if err != nil {
		h.log.Warn("cannot store the record of healings", "file", h.dir.File(historyFile), "err", err)
		return
	}
	h.stored = text
}

// contest records that nodes are known or suspected to have had different results up to an entry.
func (h *History) contest(index raft.Index) {
	h.change(func(r *records) { r.contest(index, "only some nodes may have executed an entry", h.now()) })
}

// overrule records an Overruling, unless it is known.
func (h *History) overrule(o Overruling) {
	h.change(func(r *records) {
		if !slices.ContainsFunc(r.Incidents, func(in Incident) bool { return in.Overruling == o }) {
			r.Incidents = append(r.Incidents, Incident{
				Kind: Contested, Reason: "an entry of an earlier leader has failed", Time: h.now(),
				Since: o.Verdict, Found: o.Verdict, Repaired: o.Verdict, Overruling: o,
			})
		}
	})
}

func (r *records) contest(index raft.Index, reason string, now time.Time) {
	isSame := func(in Incident) bool { return in.Kind == Contested && in.Found == index }
	if !slices.ContainsFunc(r.Incidents, isSame) {
		r.Incidents = append(r.Incidents, Incident{
			Kind: Contested, Reason: reason, Time: now, Since: index, Found: index, Repaired: index,
		})
	}
}

// open begins incidents, or adds their facts to those that are open. It reports whether the kind of any is new.
func (h *History) open(incidents ...Incident) (isNew bool) {
	h.change(func(r *records) {
		for _, in := range incidents {
			old := r.openOf(in.Database)
			if old == nil {
				in.Time, in.Since = h.now(), r.Origins[in.Database].Confirmed
				r.Incidents, isNew = append(r.Incidents, in), true
				continue
			}
			if old.Kind != in.Kind && (old.Kind == Disputed || in.Kind == Diverged) {
				old.Kind, old.Reason, old.Sound, isNew = in.Kind, in.Reason, in.Sound, true
			}
			if in.Overruling.Entry != 0 { // it names the write, which a comparison cannot
				old.Reason, old.Overruling = in.Reason, in.Overruling
			}
			old.Results, old.Acknowledged = old.Results || in.Results, old.Acknowledged || in.Acknowledged
			old.Stopped = old.Stopped || in.Stopped
			if in.Dissenters != nil {
				old.Dissenters = in.Dissenters
			}
		}
	})
	return isNew
}

// confirm records that a majority agrees with the content of some databases at an index, or only with their results.
func (h *History) confirm(right []model.DatabaseID, at raft.Index, onlyResults bool) {
	if onlyResults && !h.disputesResults() {
		return
	}
	h.change(func(r *records) {
		before := len(r.Incidents)
		r.Incidents = slices.DeleteFunc(r.Incidents, func(in Incident) bool {
			return in.endsWith(at, onlyResults) && slices.Contains(right, in.Database)
		})
		if len(r.Incidents) < before { // if the other node was removed, it reports no healing to the archive
			r.contest(at, "another node had a different copy", h.now())
		}
		for _, id := range right {
			if o := r.Origins[id]; !onlyResults && o.precedes(at) {
				r.Origins[id] = origin{Earlier: o.Source, Received: o.Received, Confirmed: at}
			}
		}
	})
}

func (h *History) hasDispute() bool { return slices.ContainsFunc(h.Incidents(), Incident.isDispute) }

func (h *History) disputesResults() bool {
	return slices.ContainsFunc(h.Incidents(), func(in Incident) bool { return in.isDispute() && in.Results })
}

func (h *History) originOf(id model.DatabaseID) origin { return h.current.Load().Origins[id] }

// hadCopyAt reports whether the present file of a database is the one that the node had when it applied an entry.
func (h *History) hadCopyAt(id model.DatabaseID, at raft.Index) bool {
	return h.originOf(id).Received < at
}

// SourceAt returns Vote.Source for the file that a database had when the node applied an entry. The check at this entry
// does not change it, so that all members count the same votes, whichever of them judges first.
func (h *History) SourceAt(id model.DatabaseID, at raft.Index) raft.ID {
	o := h.originOf(id)
	if o.precedes(at) {
		return o.Source
	}
	return o.Earlier
}
