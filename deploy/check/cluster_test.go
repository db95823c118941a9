package check_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// release is the directory that `make release` fills.
const release = "../../bin/release"

// released returns the only file of the release that matches a pattern.
func released(t *testing.T, pattern string) string {
	t.Helper()
	return built(t, release, pattern)
}

// built returns the only file of a directory that matches a pattern.
func built(t *testing.T, dir, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(files) != 1 {
		t.Fatalf("%s in %s matches %v (%v), want one file: run `make release` first", pattern, dir, files, err)
	}
	return files[0]
}

// run runs a command and returns its output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// container runs processes in a copy of the image's files, as a container runtime does, but without namespaces.
type container struct {
	t     *testing.T
	root  string
	env   []string
	entry []string // the program and its arguments
	logs  *os.File
	node  *exec.Cmd
}

// newContainer creates a container from the image of the release. Its hosts file contains hosts, as the network of a real
// container resolves them. It listens at its own loopback address.
func newContainer(t *testing.T, address, hosts string, env []string) *container {
	t.Helper()
	id := run(t, "buildah", "from", "--quiet", "oci-archive:"+released(t, "rsqld_*_image.tar"))
	logs, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	c := &container{t: t, root: run(t, "buildah", "mount", id), logs: logs}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("--- log of %v\n%s", env, c.output())
		}
		if out, err := exec.Command("buildah", "rm", id).CombinedOutput(); err != nil {
			t.Errorf("removing the container: %v\n%s", err, out)
		}
	})
	var inspected struct {
		OCIv1 struct {
			Config struct{ Env, Entrypoint, Cmd []string }
		}
	}
	if err := json.Unmarshal([]byte(run(t, "buildah", "inspect", id)), &inspected); err != nil {
		t.Fatal(err)
	}
	image := inspected.OCIv1.Config
	c.env = append(append(image.Env, env...), "RSQLD_LISTEN="+address+":4001", "RSQLD_ADDR="+address+":4001") // all containers share one network
	c.entry = append(image.Entrypoint, image.Cmd...)
	if info, err := os.Stat(filepath.Join(c.root, "etc/ssl/certs/ca-certificates.crt")); err != nil || info.Size() == 0 {
		t.Errorf("the image has no authorities for HTTPS: %v", err)
	}
	if err := os.WriteFile(filepath.Join(c.root, "etc/hosts"), []byte(hosts), 0o644); err != nil {
		t.Fatal(err)
	}
	return c
}

// output returns what the node has printed.
func (c *container) output() string {
	text, err := os.ReadFile(c.logs.Name())
	if err != nil {
		c.t.Error(err)
	}
	return string(text)
}

// awaitOutput waits until the node has printed a text.
func (c *container) awaitOutput(want string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for ticks := time.Tick(20 * time.Millisecond); !strings.Contains(c.output(), want); {
		select {
		case <-ticks:
		case <-ctx.Done():
			c.t.Fatalf("the node has not printed %q within a minute", want)
		}
	}
}

// command returns a command in the container, with the user of the image.
func (c *container) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/usr/bin/"+filepath.Base(args[0]), args[1:]...)
	cmd.Dir, cmd.Env = "/", c.env
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: c.root, Credential: &syscall.Credential{Uid: 65532, Gid: 65532}}
	return cmd
}

// start starts the node with the command of the image. The node stops with the test.
func (c *container) start() {
	c.t.Helper()
	c.node = c.command(context.Background(), c.entry...)
	c.node.Stdout, c.node.Stderr = c.logs, c.logs
	if err := c.node.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if err := c.node.Process.Signal(syscall.SIGTERM); err != nil {
			c.t.Errorf("stopping the node: %v", err)
		}
		if err := c.node.Wait(); err != nil {
			c.t.Errorf("the node ended with %v", err)
		}
	})
}

// execute runs a command in the container and returns its output.
func (c *container) execute(input string, args ...string) string {
	c.t.Helper()
	cmd := c.command(c.t.Context(), args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// startCluster starts a container for each name, and then executes the commands in the first comment of a file that match
// printed. Its groups are the name of a container and the command. Finally a client connects with each node.
func startCluster(t *testing.T, file string, printed *regexp.Regexp, names []string, env func(name string) []string) {
	t.Helper()
	var hosts strings.Builder
	for i, name := range names {
		fmt.Fprintf(&hosts, "127.0.77.%d %s\n", i+1, name)
	}
	containers := make(map[string]*container)
	for i, name := range names {
		containers[name] = newContainer(t, fmt.Sprintf("127.0.77.%d", i+1), hosts.String(), env(name))
	}
	for _, c := range containers {
		c.start()
	}
	for _, c := range containers {
		c.awaitOutput("this node waits for its cluster")
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	commands := printed.FindAllStringSubmatch(string(text), -1)
	if len(commands) < 2 {
		t.Fatalf("%s contains the commands %q", file, commands)
	}
	for _, match := range commands {
		t.Log(match[0], containers[match[1]].execute("", strings.Fields(match[2])...))
	}
	founder := containers[commands[0][1]]
	awaitVoters(t, founder, len(names))
	founder.execute("", "rsqld", "sql", "-c", "create table city(name text); insert into city values('Lima')")
	for _, name := range names {
		if out := founder.execute("", "rsqld", "sql", "--addr", name+":4001", "--format", "list", "-c", "select name from city"); out != "Lima\n" {
			t.Errorf("a client of %s reads %q", name, out)
		}
	}
}

// awaitVoters waits until the cluster has a number of voters.
func awaitVoters(t *testing.T, c *container, want int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		cmd := c.command(ctx, "rsqld", "nodes")
		out, err := cmd.CombinedOutput()
		if err == nil && strings.Count(string(out), "follower") == want-1 && strings.Count(string(out), "leader") == 1 {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("after a minute: %v\n%s", err, out)
		}
	}
}
