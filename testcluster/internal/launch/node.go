package launch

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Node is a data directory with an address. Its process and its clients run in the parent of that directory.
type Node struct {
	// Process is the latest one that was started.
	*Process
	// Program is the rsqld of the node and its clients. Credential is the administrator's file.
	Program, Data, Address, Credential string
	// Variables and Flags apply to each start.
	Variables, Flags []string
	// Database is the one that clients select, or empty for the default.
	Database string
}

// Built returns the program that the Makefile has built for the tests of another module.
func Built(t *testing.T) string {
	t.Helper()
	program := os.Getenv("RSQLD")
	if !filepath.IsAbs(program) {
		t.Fatal("RSQLD must be the absolute path of the program rsqld: run this test through make")
	}
	return program
}

// NewNode returns the first node of a cluster, before its start.
func NewNode(t *testing.T, program string, variables ...string) Node {
	data := filepath.Join(t.TempDir(), "n1")
	return Node{
		Program: program, Data: data, Address: Address(t), Credential: filepath.Join(data, "admin.pem"),
		Variables: variables,
	}
}

// Sibling returns another node of the same cluster, before its start.
func (n Node) Sibling(t *testing.T, name string) Node {
	n.Process, n.Data, n.Address, n.Database = nil, n.Beside(name), Address(t), ""
	return n
}

// Beside returns a path beside the data directory.
func (n *Node) Beside(name string) string { return filepath.Join(filepath.Dir(n.Data), name) }

// Command prepares the program with these arguments alone.
func (n *Node) Command(args ...string) *exec.Cmd {
	command := exec.Command(n.Program, args...)
	command.Dir = n.Beside(".")
	return command
}

// Launch starts the process of the node, which ends with the test.
func (n *Node) Launch(t *testing.T, flags ...string) {
	t.Helper()
	command := n.Command(slices.Concat([]string{"--data", n.Data, "--listen", n.Address}, n.Flags, flags)...)
	command.Env = append(command.Environ(), n.Variables...)
	n.Process = Spawn(t, command)
}

// Start launches the node, and returns when it is ready.
func (n *Node) Start(t *testing.T, flags ...string) {
	t.Helper()
	n.Launch(t, flags...)
	n.AwaitSuccess(t, "health", "--ready")
}

// JoinFlags returns the flags with which another node joins the cluster that this node has founded.
func (n *Node) JoinFlags() []string {
	return []string{"--join", n.Address, "--token", "@" + filepath.Join(n.Data, "join-token")}
}

// Client prepares a client command of the administrator.
func (n *Node) Client(args ...string) *exec.Cmd {
	flags := []string{"--addr", n.Address, "--cred", n.Credential}
	if n.Database != "" {
		flags = append(flags, "--database", n.Database)
	}
	return n.Command(slices.Concat(args, flags)...)
}

// Try runs a client command of the administrator, and returns its output.
func (n *Node) Try(args ...string) (string, error) { return Output(n.Client(args...)) }

// Run runs a client command that must succeed, and returns its output.
func (n *Node) Run(t *testing.T, args ...string) string {
	t.Helper()
	output, err := n.Try(args...)
	check(t, err)
	return output
}

// AwaitSuccess repeats a client command that needs a state which the cluster reaches by itself.
func (n *Node) AwaitSuccess(t *testing.T, args ...string) {
	t.Helper()
	n.Await(t, fmt.Sprint(args), func() error {
		_, err := n.Try(args...)
		return err
	})
}

// AwaitVoters waits until the node lists a number of voters.
func (n *Node) AwaitVoters(t *testing.T, voters int) {
	t.Helper()
	n.Await(t, fmt.Sprint(voters, " voters"), func() error {
		list, err := n.Try("nodes")
		if err == nil && strings.Count(list, ",leader,")+strings.Count(list, ",follower,") != voters {
			err = fmt.Errorf("the members are\n%s", list)
		}
		return err
	})
}
