package rqlite

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// levelAuto is the level of rqlite that depends on the kind of the node.
const levelAuto = "auto"

// levels maps the levels of rqlite to those of rsqld. Level weak of rqlite reads the leader's state without asking a
// quorum. A session with any node sees its own writes at this level, which only LevelLinearizable guarantees.
var levels = map[string]driver.Level{
	"none": driver.LevelLocal, "weak": driver.LevelLinearizable, "linearizable": driver.LevelLinearizable, "strong": driver.LevelStrong,
	"": driver.LevelLinearizable, levelAuto: "",
}

// parameters are the parameters of a request in its URL. A boolean parameter is true if it is present.
type parameters struct {
	values url.Values

	transaction, queue, associative, blobArray bool
	timings, pretty, raftIndex, redirect       bool
	// errorFormat is v1 for only the key error, and v2 for only error_v2. As in rqlite, all other values mean both.
	errorFormat string

	level driver.Level // empty for levelAuto
	// weak reports that reads need only the writes that were acknowledged.
	weak      bool
	freshness time.Duration
	// timeout limits the whole request, and statementTimeout each statement. Zero means no limit.
	timeout, statementTimeout time.Duration
}

func parseParameters(query string) (p parameters, err error) {
	if p.values, err = url.ParseQuery(query); err != nil {
		return p, fmt.Errorf("the query string is not valid: %w", err)
	}
	for key, flag := range map[string]*bool{
		"transaction": &p.transaction, "queue": &p.queue, "associative": &p.associative, "blob_array": &p.blobArray,
		"timings": &p.timings, "pretty": &p.pretty, "raft_index": &p.raftIndex, "redirect": &p.redirect,
	} {
		*flag = p.values.Has(key)
	}
	p.errorFormat = strings.ToLower(p.values.Get("errors"))
	var unused time.Duration // the node has its own limit for the wait for a quorum
	for _, d := range []struct {
		key   string
		value *time.Duration
	}{{"timeout", &p.timeout}, {"freshness", &p.freshness}, {"db_timeout", &p.statementTimeout}, {"linearizable_timeout", &unused}} {
		if text := p.values.Get(d.key); text != "" {
			if *d.value, err = time.ParseDuration(text); err != nil || *d.value < 0 {
				return p, fmt.Errorf("%s is not a valid duration", d.key)
			}
		}
	}
	if text := p.values.Get("retries"); text != "" {
		if _, err := strconv.Atoi(text); err != nil {
			return p, fmt.Errorf("retries is not a valid integer")
		}
	}
	if p.values.Has("qualify_columns") {
		return p, fmt.Errorf("qualify_columns is not supported: name the columns with AS")
	}
	if p.values.Has("freshness_strict") && p.freshness == 0 {
		return p, fmt.Errorf("freshness_strict requires freshness")
	}
	name := p.values.Get("level")
	level, known := levels[strings.ToLower(name)]
	if !known {
		return p, fmt.Errorf("level %.40q is unknown: use none, weak, linearizable, strong or auto", name)
	}
	p.level, p.weak = level, !strings.EqualFold(name, "linearizable")
	return p, nil
}

// list returns the elements of a parameter that are separated by commas.
func (p parameters) list(key string) []string {
	elements := strings.Split(strings.Join(p.values[key], ","), ",")
	return slices.DeleteFunc(elements, func(s string) bool { return s == "" })
}
