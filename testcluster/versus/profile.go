package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// profiled takes a measurement. If the options ask for it and the system is a cluster, it stores a profile of the
// leader's processor time meanwhile.
func profiled(s system, o options, name string, measure func() (sample, error)) (sample, error) {
	c, isCluster := s.(*cluster)
	if o.profiles == "" || !isCluster {
		return measure()
	}
	if err := os.MkdirAll(o.profiles, 0o755); err != nil {
		return sample{}, err
	}
	file, err := os.CreateTemp(o.profiles, c.name()+"-"+name+"-*.pprof")
	if err != nil {
		return sample{}, err
	}
	stored := make(chan error, 1)
	go func() { stored <- c.profile(file, o.duration) }()
	result, err := measure()
	return result, errors.Join(err, <-stored, file.Close())
}

// profile writes a profile of the leader's processor time for a duration, which is rounded up to seconds.
func (c *cluster) profile(out io.Writer, duration time.Duration) error {
	seconds := int((duration + time.Second - 1) / time.Second)
	return c.get(out, fmt.Sprint("/debug/pprof/profile?seconds=", seconds), duration+patience)
}

// get writes the leader's response to an HTTP request of the administrator.
func (c *cluster) get(out io.Writer, path string, timeout time.Duration) error {
	_, port, err := net.SplitHostPort(c.leader)
	if err != nil {
		return err
	}
	request, err := http.NewRequest("GET", "http://127.0.0.1:"+port+path, nil) // other addresses need TLS
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.adminToken)
	response, err := (&http.Client{Timeout: timeout}).Do(request)
	if err != nil {
		return fmt.Errorf("requesting %s: %w", path, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("requesting %s: %s", path, response.Status)
	}
	_, err = io.Copy(out, response.Body)
	return err
}
