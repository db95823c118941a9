package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/rsqld/rsqld/db/driver"
)

// A cluster is three rsqld processes with the default settings. The first one is the leader.
type cluster struct {
	title      string
	leader     string // its address
	credential string // the file of the administrator
	token      string // of the clients
	adminToken string // for profiles and metrics
	nodes      [3]int // their process ids
	addresses  [3]string
}

// findProgram returns the absolute path of the build of rsqld that a flag names.
func findProgram(flag, program string) (string, error) {
	program, err := exec.LookPath(program)
	if err != nil {
		return "", fmt.Errorf("-%s must name a build of rsqld: %w", flag, err)
	}
	return filepath.Abs(program)
}

// startNode starts a node at a free address, and waits until it is ready.
func (c *cluster) startNode(h *host, name, program string, args ...string) (address string, pid int, err error) {
	port, err := freePort()
	if err != nil {
		return "", 0, err
	}
	address = net.JoinHostPort(h.reached, port)
	args = append(args, "--listen", net.JoinHostPort(h.listening, port), "--advertise", address)
	p, err := h.serve(name, nil, program, args...)
	if err != nil {
		return "", 0, err
	}
	return address, p.PID(), c.awaitReady(h, p, address)
}

func (c *cluster) awaitReady(h *host, node *process, address string) error {
	return h.await(node.name, func() error {
		_, err := h.run(nil, node.command.Path, "health", "--ready", "--addr", address, "--cred", c.credential)
		return err
	})
}

func startCluster(h *host, name, program string) (*cluster, error) {
	program, err := findProgram(name, program)
	if err != nil {
		return nil, err
	}
	data := func(node int) string { return filepath.Join(h.dir, fmt.Sprint(name, node+1)) }
	c := &cluster{title: name, credential: filepath.Join(data(0), "admin.pem")}
	for i := range c.nodes {
		args := []string{"--data", data(i)}
		if i > 0 {
			args = append(args, "--join", c.leader, "--join-token", "@"+filepath.Join(data(0), "join-token"))
		}
		address, pid, err := c.startNode(h, fmt.Sprintf("node %d of %s", i+1, name), program, args...)
		if err != nil {
			return nil, err
		}
		c.addresses[i] = address
		if c.nodes[i] = pid; i == 0 {
			c.leader = address
		}
	}
	if err := h.await("the voters of "+name, c.check); err != nil {
		return nil, err
	}
	if c.token, err = c.addUser("app", "write"); err != nil {
		return nil, err
	}
	c.adminToken, err = c.addUser("profiler", "admin")
	return c, err
}

func (c *cluster) addUser(name, role string) (token string, err error) {
	rows, err := c.control("user", "add", name, "role="+role)
	if err != nil {
		return "", fmt.Errorf("adding a user to %s: %w", c.title, err)
	}
	return fmt.Sprint(rows[0][0]), nil
}

func (c *cluster) name() string      { return c.title }
func (c *cluster) address() string   { return c.leader }
func (c *cluster) serialKey() string { return "INTEGER PRIMARY KEY" }

func (c *cluster) dsn(address, database, keys string) string {
	return "rsqld://" + c.token + "@" + address + "/" + database + "?" + keys
}

func (c *cluster) open(address, mode string) (*sql.DB, error) {
	return sql.Open("rsqld", c.dsn(address, "", modeKeys[mode]))
}

func (c *cluster) createDatabase(name string, v variant) (*sql.DB, error) {
	if _, err := c.control("database", "create", name); err != nil {
		return nil, err
	}
	if v.setting != "" {
		if _, err := c.control("set", "sql.transactions."+name+"="+v.setting); err != nil {
			return nil, err
		}
	}
	return sql.Open("rsqld", c.dsn(c.leader, name, "level=linearizable"))
}

func (c *cluster) check() error {
	rows, err := c.control("status")
	if err != nil {
		return fmt.Errorf("reading the status: %w", err)
	}
	status := make(map[any]any)
	for _, row := range rows {
		status[row[0]] = row[1]
	}
	if status["role"] != "leader" || status["voters"] != fmt.Sprint(len(c.nodes)) {
		return fmt.Errorf("the first node is %v among %v voters, and not the leader of three: is the machine idle?", status["role"], status["voters"])
	}
	return nil
}

// checkpoint restarts one node after the other, and makes the first one the leader again. A node moves SQLite's
// write-ahead log to the database when it stops, whereas PRAGMA wal_checkpoint has no effect.
func (c *cluster) checkpoint(h *host) error {
	for i, pid := range slices.Backward(c.nodes[:]) {
		node, err := h.restart(pid)
		if err != nil {
			return err
		}
		c.nodes[i] = node.PID()
		if err := c.awaitReady(h, node, c.addresses[i]); err != nil {
			return err
		}
	}
	err := h.await("the first node of "+c.title+" to lead", func() error {
		if c.check() == nil {
			return nil
		}
		_, err := c.control("transfer", "1")
		return cmp.Or(err, c.check())
	})
	if err != nil {
		return err
	}
	return checkShortLog(filepath.Dir(c.credential))
}

// checkShortLog returns an error if SQLite's write-ahead log in a data directory is long enough to hold a table.
func checkShortLog(data string) error {
	logs, err := fs.Glob(os.DirFS(data), "db/*/main.sqlite-wal")
	if err != nil || len(logs) != 1 {
		return errors.Join(err, fmt.Errorf("%s has the write-ahead logs %q, and not exactly one", data, logs))
	}
	info, err := os.Stat(filepath.Join(data, logs[0]))
	if err == nil && info.Size() > 1<<20 {
		return fmt.Errorf("%s in %s still has %d bytes after a restart", logs[0], data, info.Size())
	}
	return err
}

func (c *cluster) used() (leader, follower time.Duration, err error) {
	var times [len(c.nodes)]time.Duration
	for i, node := range c.nodes {
		if times[i], err = processorTime(node); err != nil {
			return 0, 0, err
		}
	}
	return times[0], (times[1] + times[2]) / 2, nil
}

// control returns the rows of a command that the administrator sends to the first node.
func (c *cluster) control(verb string, args ...string) (rows [][]any, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	config, err := driver.ParseDSN("rsqld://" + c.leader + "/?discover=false&cred=" + url.QueryEscape(c.credential))
	if err != nil {
		return nil, err
	}
	connector, err := driver.NewConnector(config)
	if err != nil {
		return nil, err
	}
	defer connector.Close()
	conn, err := connector.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	results, err := conn.Control(ctx, verb, args...)
	if err != nil {
		return nil, err
	}
	for results.NextResult() {
		for results.Next() {
			rows = append(rows, append([]any(nil), results.Row()...))
		}
	}
	return rows, errors.Join(results.Err(), results.Close())
}
