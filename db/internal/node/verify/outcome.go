package verify

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/survey"
	"github.com/rsqld/rsqld/raft"
)

// outcomeFile contains the last Outcome, so that restarts do not postpone the next verification.
const outcomeFile = "verified.json"

// Result tells whether the members had the same content.
type Result string

// The results of a verification.
const (
	Equal      Result = "equal"
	Differs    Result = "differs"
	Incomplete Result = "incomplete" // the known hashes are equal, and some members have none
)

// Outcome describes the last verification that a node has judged.
type Outcome struct {
	// Time is its end. Before the first one it is the first start of the node, and Result is empty.
	Time   time.Time `json:"time"`
	Result Result    `json:"result,omitempty"`
	// Nodes contains the names of the members that differ, or else of those without a hash.
	Nodes []string `json:"nodes,omitempty"`
	// Databases contains the names of those in which they do, as far as they are known.
	Databases []string `json:"databases,omitempty"`
	// Index is that of its entry.
	Index raft.Index `json:"index,omitempty"`
}

// String describes the outcome without its time.
func (o Outcome) String() string {
	databases := survey.List(o.Databases)
	switch names := strings.Join(o.Nodes, ", "); o.Result {
	case Equal:
		return "all nodes were equal"
	case Differs:
		if databases != "" {
			return fmt.Sprintf("the content of %s differed in %s", names, databases)
		}
		return fmt.Sprintf("the content of %s differed", names)
	case Incomplete:
		if databases != "" {
			return fmt.Sprintf("%s did not take part or could not read %s", names, databases)
		}
		return fmt.Sprintf("%s did not take part", names)
	}
	return "none yet"
}

// Last returns the outcome of the last verification.
func (vf *Verifier) Last() Outcome { return *vf.last.Load() }

// load reads the last outcome. Without one, the interval begins now.
func (vf *Verifier) load(lastEntry raft.Index) {
	var o Outcome
	text, err := os.ReadFile(vf.dir.File(outcomeFile))
	if err == nil {
		err = json.Unmarshal(text, &o)
	}
	if err == nil {
		o.Index = min(o.Index, lastEntry) // a recovery may have removed entries
		vf.last.Store(&o)
		return
	}
	if !errors.Is(err, fs.ErrNotExist) {
		vf.log.Warn("cannot read the outcome of the last comparison of the nodes", "node", vf.self.Node, "err", err)
	}
	vf.store(Outcome{Time: vf.now()})
}

// record logs and stores an outcome.
func (vf *Verifier) record(o Outcome) {
	log := map[Result]func(string, ...any){Equal: vf.log.Info, Incomplete: vf.log.Warn, Differs: vf.log.Error}[o.Result]
	log("compared the content of the nodes", "node", vf.self.Node, "result", o.String())
	vf.store(o)
}

func (vf *Verifier) store(o Outcome) {
	vf.last.Store(&o)
	text, err := json.Marshal(o)
	if err == nil {
		err = vf.dir.Replace(outcomeFile, append(text, '\n'))
	}
	if err != nil {
		vf.log.Warn("cannot store the outcome of the comparison of the nodes", "node", vf.self.Node, "err", err)
	}
}
