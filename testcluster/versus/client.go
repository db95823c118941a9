package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// A program contains only one version of the driver. To compare two builds with their own drivers, each measurement
// runs in a build of this command with that driver.

// A job is a measurement of a cluster by another process.
type job struct {
	Leader, Credential, Token string
	Nodes                     [3]int
	Row                       string
	Duration                  time.Duration
}

// fields returns what a process reports about its job.
func (s *sample) fields() *[]any {
	return &[]any{&s.operations, &s.repeated, &s.elapsed, &s.p50, &s.p99, &s.used}
}

// measureWith is measure in a process of the program client.
func measureWith(h *host, client string, c *cluster, r row, duration time.Duration) (s sample, err error) {
	text, err := json.Marshal(job{c.leader, c.credential, c.token, c.nodes, r.String(), duration})
	if err != nil {
		return s, err
	}
	file := filepath.Join(h.dir, "job.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return s, err
	}
	client, err = filepath.Abs(client)
	if err != nil {
		return s, err
	}
	output, err := h.run(nil, client, "-job", file)
	if err == nil {
		err = json.Unmarshal([]byte(output), s.fields())
	}
	return s, err
}

// runJob is the other end of measureWith.
func runJob(file string, out io.Writer) error {
	var j job
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &j)
	}
	if err != nil {
		return fmt.Errorf("reading the job: %w", err)
	}
	r, err := parseRow(j.Row)
	if err != nil {
		return err
	}
	c := &cluster{leader: j.Leader, credential: j.Credential, token: j.Token, nodes: j.Nodes}
	s, err := measure(c, r, j.Duration)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(s.fields())
}
