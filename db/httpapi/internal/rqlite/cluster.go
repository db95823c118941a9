package rqlite

import (
	"encoding/json"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rsqld/rsqld/db/control"
)

// member is a node as rqlite's clients see it. The field names are those of rqlite.
type member struct {
	id uint64

	ID        string `json:"id"`
	API       string `json:"api_addr,omitempty"`
	Address   string `json:"addr,omitempty"`
	Version   string `json:"version"`
	Voter     bool   `json:"voter"`
	Reachable bool   `json:"reachable"`
	Leader    bool   `json:"leader"`
	Error     string `json:"error,omitempty"`
}

func (c *call) admin() control.Client { return control.New(c.conn.Control) }

// members returns all members of the cluster, without their URLs.
func (c *call) members() (members []member, err error) {
	nodes, err := c.admin().Nodes(c.ctx)
	for _, n := range nodes {
		m := member{
			id: n.ID, ID: strconv.FormatUint(n.ID, 10), Address: n.Address, Version: n.Version,
			Voter: n.Voter != nil && *n.Voter, Reachable: n.Role != control.Unreachable, Leader: n.Role == control.Leader,
		}
		if !m.Reachable {
			m.Error = "the node does not answer"
		}
		members = append(members, m)
	}
	return members, err
}

// selectMembers returns the members for which keep is true, with the URLs of those that are reachable.
func (c *call) selectMembers(keep func(member) bool) ([]member, error) {
	members, err := c.members()
	if err != nil {
		return nil, err
	}
	members = slices.DeleteFunc(members, func(m member) bool { return !keep(m) })
	var asking sync.WaitGroup
	_, byHost := c.Selection(c.request)
	for i := range members {
		switch m := &members[i]; {
		case byHost && (m.Reachable || m.id == c.conn.Node()): // clients send their next requests to this address
			m.API = c.url(c.request.Host)
		case m.id == c.conn.Node():
			m.API = c.ownURL(m.Address)
		case m.Reachable:
			asking.Go(func() { m.API = c.memberURL(m.id, m.Address) })
		}
	}
	asking.Wait()
	return members, nil
}

func (c *call) nodes() error {
	members, err := c.selectMembers(func(m member) bool { return m.Voter || c.values.Has("nonvoters") })
	if err != nil {
		return err
	}
	if c.values.Get("ver") == "2" {
		return c.answer(map[string]any{"nodes": members})
	}
	byID := make(map[string]member)
	for _, m := range members {
		byID[m.ID] = m
	}
	return c.answer(byID)
}

func (c *call) leader() error {
	leaders, err := c.selectMembers(func(m member) bool { return m.Leader })
	if err != nil {
		return err
	}
	if len(leaders) == 0 {
		return &httpError{http.StatusServiceUnavailable, "leader not found"}
	}
	return c.answer(leaders[0])
}

// answer writes a value as JSON.
func (c *call) answer(v any) error {
	text, err := json.Marshal(v)
	if c.pretty {
		text, err = json.MarshalIndent(v, "", "    ")
	}
	if err != nil {
		return err
	}
	c.Header().Set("Content-Type", "application/json; charset=utf-8")
	_, _ = c.Write(text) // it fails if the client has gone
	return nil
}

// status answers with those values of rqlite's status that rsqld has. The parameter key selects a part.
func (c *call) status() error {
	values, err := c.admin().Status(c.ctx)
	if err != nil {
		return err
	}
	members, err := c.members()
	if err != nil {
		return err
	}
	_, unready := c.admin().Health(c.ctx)
	status := map[string]any{
		"build": map[string]any{"version": apiVersion, "product": c.conn.Product(), "compiler": runtime.Compiler},
		"http":  map[string]any{"bind_addr": c.boundAddress()},
		"node": map[string]any{"start_time": c.started, "current_time": time.Now(),
			"uptime": time.Since(c.started).Round(time.Millisecond).String()},
		"os": map[string]any{"os": runtime.GOOS},
		"runtime": map[string]any{"GOARCH": runtime.GOARCH, "GOOS": runtime.GOOS, "GOMAXPROCS": runtime.GOMAXPROCS(0),
			"num_cpu": runtime.NumCPU(), "num_goroutine": runtime.NumGoroutine(), "version": runtime.Version()},
		"store": store(values, members, unready == nil),
	}
	return c.answer(part(status, c.values.Get("key")))
}

// raftStates are the names that rqlite gives to the roles of nodes.
var raftStates = map[string]string{"leader": "Leader", "follower": "Follower", "learner": "Follower", "candidate": "Candidate"}

// store returns the part of the status about the database and the log.
func store(values map[string]string, members []member, ready bool) map[string]any {
	number := func(key string) int64 {
		n, _ := strconv.ParseInt(values[key], 10, 64) // an older node may lack a value
		return n
	}
	leader := map[string]any{"addr": "", "node_id": ""}
	address, voter := "", false
	list := []any{}
	for _, m := range members {
		if m.ID == values["leader"] {
			leader = map[string]any{"addr": m.Address, "node_id": m.ID}
		}
		if m.ID == values["node"] {
			address, voter = m.Address, m.Voter
		}
		list = append(list, map[string]any{"id": m.ID, "addr": m.Address, "suffrage": map[bool]string{true: "Voter", false: "Nonvoter"}[m.Voter]})
	}
	return map[string]any{
		"node_id": values["node"], "addr": address, "leader": leader, "nodes": list, "ready": ready,
		"fsm_index": number("applied"), "db_applied_index": number("applied"),
		"raft": map[string]any{"state": raftStates[values["role"]], "term": number("term"),
			"commit_index": number("commit"), "applied_index": number("applied"), "voter": voter, "log_size": number("log_bytes")},
		"sqlite3": map[string]any{"db_size": number("db_bytes")},
	}
}

// part returns the part of a value at a path of keys separated by dots, or an empty object.
func part(value any, path string) any {
	if path == "" {
		return value
	}
	for key := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		found, exists := object[key]
		if !exists {
			return map[string]any{}
		}
		value = found
	}
	return value
}
