package main

import (
	"errors"
	"fmt"
	"io"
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
	address := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", c.leader, seconds)
	request, err := http.NewRequest("GET", address, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.adminToken)
	response, err := (&http.Client{Timeout: duration + patience}).Do(request)
	if err != nil {
		return fmt.Errorf("requesting a profile: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("requesting a profile: %s", response.Status)
	}
	_, err = io.Copy(out, response.Body)
	return err
}
