package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

const rowSyntax = `A row is WORKLOAD:CLIENTS[:MODE][:ROUNDTRIP], such as insert:16 or tpcb:64:concurrent:1ms.
The modes are concurrent, linearizable and session. The name of a workload selects its rows of the standard table.`

// modeKeys contains the keys of rsqld's DSN for each mode of a row.
var modeKeys = map[string]string{
	"concurrent":   "txlock=concurrent",
	"linearizable": "level=linearizable",
	"session":      "level=session",
}

// A row is a workload with the conditions under which it is measured.
type row struct {
	workload  string
	clients   int
	mode      string        // in modeKeys, or "" for the defaults of the driver
	roundTrip time.Duration // added between the clients and the server
}

// standardRows are measured if no row is named.
var standardRows = strings.Fields(`insert:1 insert:64 bulk:4 read:1 read:16 read:64
	read:1:session read:16:session read:64:session join:16 sorted:16 report:4
	distinct:1 in:1 group:1 offset:1 search:16 json:1 http:16
	ycsb_a:16 ycsb_e:16 large:4 create:1 create:64:concurrent:1ms tpcb:1 tpcb:64 tpcb:64:concurrent
	smallbank:16 smallbank:16:1ms read_write:16 tpcc:32:1ms gorm:32:1ms queue:32:1ms claim:32:1ms`)

// workloadNames returns the names of all workloads, which include the applications.
func workloadNames() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(workloads)), maps.Keys(applications))
	slices.Sort(names)
	return names
}

func (r row) isApplication() bool {
	_, is := applications[r.workload]
	return is
}

// chooseRows returns the rows that the arguments name, or the standard rows if there is no argument.
func chooseRows(args []string) (rows []row, err error) {
	if len(args) == 0 {
		args = standardRows
	}
	for _, arg := range args {
		texts := []string{arg}
		if slices.Contains(workloadNames(), arg) {
			texts = slices.DeleteFunc(slices.Clone(standardRows), func(text string) bool { return !strings.HasPrefix(text, arg+":") })
		}
		for _, text := range texts {
			r, err := parseRow(text)
			if err != nil {
				return nil, fmt.Errorf("row %q: %w\n%s", text, err, rowSyntax)
			}
			rows = append(rows, r)
		}
	}
	return rows, nil
}

func parseRow(text string) (r row, err error) {
	fields := strings.Split(text, ":")
	r.workload = fields[0]
	if !slices.Contains(workloadNames(), r.workload) {
		return r, fmt.Errorf("the workloads are %s", strings.Join(workloadNames(), ", "))
	}
	if len(fields) > 1 {
		r.clients, err = strconv.Atoi(fields[1])
	}
	if err != nil || r.clients < 1 || r.clients > maxClients {
		return r, fmt.Errorf("the number of clients must be from 1 to %d", maxClients)
	}
	rest := fields[2:]
	if len(rest) > 0 && modeKeys[rest[0]] != "" {
		r.mode = rest[0]
		rest = rest[1:]
	}
	if r.mode != "" && r.isApplication() {
		return r, fmt.Errorf("%s has variants: select one with -variants %s", r.workload, r.mode)
	}
	if len(rest) > 0 {
		r.roundTrip, err = time.ParseDuration(rest[0])
	}
	if err != nil || r.roundTrip < 0 || len(rest) > 1 {
		return r, fmt.Errorf("%q is not a round trip", strings.Join(rest, ":"))
	}
	return r, nil
}

// String returns the text that parseRow accepts.
func (r row) String() string {
	text := fmt.Sprintf("%s:%d", r.workload, r.clients)
	if r.mode != "" {
		text += ":" + r.mode
	}
	if r.roundTrip > 0 {
		text += ":" + r.roundTrip.String()
	}
	return text
}
