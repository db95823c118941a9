package incident

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/control"
	"github.com/rsqld/rsqld/db/datadir"
)

const (
	file = "incidents.json"
	// An incident that has lost no data is a warning for warnedTime. Each one is listed for listedTime after its end.
	warnedTime, listedTime = 24 * time.Hour, 7 * 24 * time.Hour
	// Most is the greatest length of a list.
	Most = 500
)

// Event is what a part of a node records.
type Event struct {
	Kind Kind
	// Key tells the event from others of its kind, and is equal on all nodes. Events without a Key are one incident
	// until that is acknowledged.
	Key string
	// Node, Text and Remedy are those of control.Incident. Time is the present by default.
	Node, Text, Remedy string
	Time               time.Time
}

// List is the durable list of incidents. Its methods may be called concurrently.
type List struct {
	dir *datadir.Dir
	log *slog.Logger
	now func() time.Time
	// changed holds a signal for the Sender, and sharing a token while that sends.
	changed, sharing chan struct{}

	mu sync.Mutex // guards the fields below
	// all is sorted by time. It is replaced and never modified. It keeps acknowledged incidents that are no longer
	// listed, because a member that was away, or the archive, would report them again.
	all []control.Incident
	// version counts the changes of all. isUnsaved reports that the file lacks one.
	version   uint64
	isUnsaved bool
}

// Open reads the list of a node. If the file is damaged, it logs that and continues with what the other members send.
func Open(dir *datadir.Dir, log *slog.Logger, now func() time.Time) *List {
	l := &List{dir: dir, log: log, now: now, changed: make(chan struct{}, 1), sharing: make(chan struct{}, 1)}
	text, err := os.ReadFile(dir.File(file))
	if err == nil {
		err = json.Unmarshal(text, &l.all)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Error("cannot read the list of incidents", "file", dir.File(file), "err", err)
		l.all = nil
	}
	return l
}

// Record adds an event unless it is known, and reports whether it is acknowledged.
func (l *List) Record(e Event) (isAcknowledged bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.Key == "" {
		for _, in := range l.all {
			if in.Kind == e.Kind.name && !in.Acknowledged.IsZero() {
				e.Key = "after " + in.ID
			}
		}
	}
	in := control.Incident{
		ID: idOf(e.Kind, e.Key), Kind: e.Kind.name, Time: cmp.Or(e.Time, l.now()).UTC().Truncate(time.Second),
		Node: e.Node, Text: e.Text, Remedy: e.Remedy, Check: string(e.Kind.check), MayHaveLostData: e.Kind.mayLoseData,
	}
	if i := indexOf(l.all, in.ID); i >= 0 {
		return !l.all[i].Acknowledged.IsZero()
	}
	if l.merge([]control.Incident{in}) && in.Check != "" {
		l.log.Warn("recorded an incident",
			"id", in.ID, "kind", in.Kind, "name", in.Node, "text", in.Text, "remedy", in.Remedy)
	}
	return false
}

func idOf(kind Kind, key string) string {
	sum := sha256.Sum256([]byte(kind.name + " " + key))
	return hex.EncodeToString(sum[:4])
}

// DialledFounder is the Key of the incident OtherCluster of a founder that the members of another cluster dial.
const DialledFounder = "dialled founder"

// Warning returns the warning of an event, if that was recorded and is a warning now.
func (l *List) Warning(kind Kind, key string) (control.Warning, bool) {
	id := idOf(kind, key)
	for _, w := range l.Warnings() {
		if w.Incident == id {
			return w, true
		}
	}
	return control.Warning{}, false
}

// Merge adds what the list of another member has.
func (l *List) Merge(other []control.Incident) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.merge(other)
}

// Add is Merge without a change of the known incidents.
func (l *List) Add(other []control.Incident) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.merge(slices.DeleteFunc(other, func(in control.Incident) bool { return indexOf(l.all, in.ID) >= 0 }))
}

// Acknowledge ends the warnings of incidents for a user, and returns these. If an ID is unknown, it changes nothing.
func (l *List) Acknowledge(ids []string, user string) (ended []control.Incident, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		i := indexOf(l.all, id)
		if i < 0 {
			return nil, fmt.Errorf("there is no incident %.32q: `rsqld incidents` lists them", id)
		}
		in := l.all[i]
		if in.Acknowledged.IsZero() {
			in.Acknowledged, in.AcknowledgedBy = l.now().UTC().Truncate(time.Second), user
		}
		ended = append(ended, in)
	}
	l.merge(ended)
	return ended, nil
}

// merge reports whether it has changed the list. The result does not depend on the order in which lists meet, so the
// members stop sending.
func (l *List) merge(other []control.Incident) bool {
	all, now := slices.Clone(l.all), l.now()
	for _, in := range other {
		in.Time, in.Acknowledged = in.Time.UTC(), in.Acknowledged.UTC() // so that equal ones are equal
		if i := indexOf(all, in.ID); i < 0 {
			all = append(all, in)
		} else if supersedes(in, all[i]) {
			all[i] = in
		}
	}
	all = slices.DeleteFunc(all, func(in control.Incident) bool { return !in.MayHaveLostData && !isListed(in, now) })
	if len(all) > Most { // the oldest warnings stay, so that no flood displaces them, and then the newest others
		slices.SortFunc(all, func(a, b control.Incident) int {
			switch first, second := isWarning(a, now), isWarning(b, now); {
			case first && second:
				return byTime(a, b)
			case first:
				return -1
			case second:
				return 1
			}
			return byTime(b, a)
		})
		all = all[:Most]
	}
	slices.SortFunc(all, byTime)
	if slices.Equal(all, l.all) {
		return false
	}
	l.all, l.version = all, l.version+1
	l.save()
	select {
	case l.changed <- struct{}{}:
	default:
	}
	return true
}

// save stores the list. A full disk is a likely time for incidents, so a failure is only logged, and the Sender tries
// again.
func (l *List) save() {
	text, err := json.MarshalIndent(l.all, "", "  ")
	if err == nil {
		err = l.dir.Replace(file, append(text, '\n'))
	}
	if err != nil && !l.isUnsaved {
		l.log.Warn("cannot store the list of incidents", "file", l.dir.File(file), "err", err)
	}
	l.isUnsaved = err != nil
}

// current stores the list if that has failed, and returns it with its version.
func (l *List) current() ([]control.Incident, uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isUnsaved {
		l.save()
	}
	return l.all, l.version
}

// Listed returns the warnings and the recent other incidents, the oldest first.
func (l *List) Listed() []control.Incident {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.now()
	return slices.DeleteFunc(slices.Clone(l.all), func(in control.Incident) bool { return !isListed(in, now) })
}

// Warnings returns the incidents that are warnings now.
func (l *List) Warnings() (warnings []control.Warning) {
	for _, in := range l.Listed() {
		if !isWarning(in, l.now()) {
			continue
		}
		end := "`rsqld incidents acknowledge " + in.ID + "`"
		if in.MayHaveLostData {
			end = "then end this warning with " + end
		} else {
			end = "this warning ends after a day, or with " + end
		}
		warnings = append(warnings, control.Warning{
			Check: in.Check, Node: in.Node, Remedy: in.Remedy + "; " + end, Incident: in.ID,
			Text: fmt.Sprintf("%s (%s)", in.Text, in.Time.Format(time.RFC3339)),
		})
	}
	return warnings
}

// Warns reports whether an incident of a kind and a node is a warning now.
func (l *List) Warns(kind Kind, node string) bool {
	return slices.ContainsFunc(l.Listed(), func(in control.Incident) bool {
		return in.Kind == kind.name && in.Node == node && isWarning(in, l.now())
	})
}

func isWarning(in control.Incident, now time.Time) bool {
	return in.Check != "" && in.Acknowledged.IsZero() && (in.MayHaveLostData || now.Sub(in.Time) < warnedTime)
}

func isListed(in control.Incident, now time.Time) bool {
	end := in.Time
	if in.MayHaveLostData {
		end = in.Acknowledged
	}
	return isWarning(in, now) || now.Sub(end) < listedTime
}

// supersedes decides between two records of one incident: an acknowledged one, or else the earlier one.
func supersedes(a, b control.Incident) bool {
	if a.Acknowledged.IsZero() != b.Acknowledged.IsZero() {
		return b.Acknowledged.IsZero()
	}
	return cmp.Or(a.Acknowledged.Compare(b.Acknowledged), a.Time.Compare(b.Time),
		strings.Compare(fmt.Sprint(a), fmt.Sprint(b))) < 0
}

func byTime(a, b control.Incident) int {
	return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.ID, b.ID))
}

func indexOf(list []control.Incident, id string) int {
	return slices.IndexFunc(list, func(in control.Incident) bool { return in.ID == id })
}
