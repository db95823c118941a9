package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rsqld/rsqld/testcluster"
)

const (
	// moveInterval is the time between two transfers of the leadership.
	moveInterval = time.Second
	// leastEntries is the minimum number of entries that a suite must write, because some tests pass without a
	// database.
	leastEntries = 20
	// suiteFile is the name of the file for suites that can be given one. It is never created.
	suiteFile = "/rsqld-suite.db"
)

func main() {
	flag.Parse()
	if service := os.Getenv(serviceVariable); service != "" {
		askService(service, flag.Arg(0))
		return
	}
	if err := run(context.Background(), flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

// suite is the test suite of a tool.
type suite struct {
	name string
	dir  string
	// args are the arguments of go test.
	args []string
	// files is the number of clusters for the database files that the suite opens, or 0 if it uses one cluster.
	files int
	// module is the directory of the suite if it differs from its name. keys are added to the data source name.
	module, keys string
	// still keeps the leader, for a tool that does not repeat a transaction whose leader was lost.
	still bool
	// transactions is the value of sql.transactions, or empty for its default.
	transactions string
}

var suites = []suite{
	{name: "sqlx", args: []string{"github.com/jmoiron/sqlx"}},
	{name: "xorm", args: []string{"xorm.io/xorm/tests", "-args", "-db=sqlite3", "-conn_str=" + suiteFile, "-ignore_update_limit=true"}},
	{name: "gorm", args: []string{"."}},
	{name: "gorm-concurrent", args: []string{"."}, module: "gorm", keys: "&txlock=concurrent"},
	{name: "migrate", args: []string{"."}},
	{name: "goose", args: []string{"."}},
	{name: "gorm-always", args: []string{"."}, module: "gorm", transactions: "always-concurrent"},
	{name: "migrate-always", args: []string{"."}, module: "migrate", transactions: "always-concurrent"},
	{name: "goose-always", args: []string{"."}, module: "goose", transactions: "always-concurrent"},
	// Its database files are a single database here, in which a table with AUTOINCREMENT has existed, and the error
	// messages are those of rsqld.
	{name: "goosetests", args: []string{"-parallel=1", "-run=^(TestProvider|TestEmbed|TestGlobals|TestMigrat)",
		"-skip=^TestProviderRun$/^apply$/^no_versioning$|^TestProviderRun$/^tx_partial_errors$", "github.com/pressly/goose/v3"}, files: 2},
	// It finds its test data by the path of a source file.
	{name: "pocketbase", args: []string{"-trimpath=false", "-parallel=1", "github.com/pocketbase/pocketbase/core"},
		files: 4, still: true},
	{name: "openfga", args: []string{"."}},
}

func run(ctx context.Context, names []string) error {
	passed, expected, failed, moves := 0, 0, 0, 0
	for _, s := range suites {
		if len(names) > 0 && !slices.Contains(names, s.name) {
			continue
		}
		s.dir = filepath.Join("testcluster", "suites", cmp.Or(s.module, s.name))
		o, moved, err := s.alone(ctx)
		if err != nil {
			failed++
			fmt.Printf("suite=%s error: %v\n", s.name, err)
		}
		fmt.Printf("suite=%s passed=%d explained=%d failed=%d\n", s.name, o.passed, o.explained, len(o.failed))
		passed, expected, failed, moves = passed+o.passed, expected+o.explained, failed+len(o.failed), moves+moved
	}
	fmt.Printf("suites passed=%d explained=%d failed=%d leader_moves=%d\n", passed, expected, failed, moves)
	if failed > 0 {
		return fmt.Errorf("%d tests failed unexpectedly", failed)
	}
	return nil
}

// alone runs the suite against new clusters, so that the tables of other suites do not affect it.
func (s *suite) alone(ctx context.Context) (o outcome, moves int, err error) {
	root, err := os.MkdirTemp("", "rsqld-suites-")
	if err != nil {
		return o, 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(root)) }()
	var clusters []*testcluster.Cluster
	for i := range max(1, s.files) {
		var cluster *testcluster.Cluster
		if cluster, err = testcluster.Start(ctx, testcluster.Config{Nodes: 3, Dir: filepath.Join(root, strconv.Itoa(i)), Seed: 1}); err != nil {
			return o, 0, err
		}
		defer func() { err = errors.Join(err, cluster.Close()) }()
		clusters = append(clusters, cluster)
		if err := s.configure(ctx, cluster); err != nil {
			return o, 0, err
		}
		if s.still {
			continue
		}
		stop := cluster.MoveLeader(ctx, moveInterval)
		defer func() { moves += stop() }()
	}
	environment := []string{"RSQLD_DSN=" + dsn(clusters[0]) + s.keys, "RSQLD_FILES=" + suiteFile + "=" + dsn(clusters[0])}
	if s.files > 0 {
		self, err := os.Executable()
		if err != nil {
			return o, 0, err
		}
		service := httptest.NewServer(&files{clusters: clusters, names: make([]string, len(clusters))})
		defer service.Close()
		environment = append(environment, "RSQLD_FILES_COMMAND="+self, serviceVariable+"="+service.URL)
	}
	o, err = s.run(ctx, clusters, environment...)
	return o, moves, err
}

// configure gives a new cluster the settings of the suite.
func (s *suite) configure(ctx context.Context, c *testcluster.Cluster) error {
	conn, err := c.Node(1).Connector().Open(ctx)
	if err != nil {
		return err
	}
	results, err := conn.Control(ctx, "set", "sql.transactions="+s.transactions)
	if err == nil {
		err = results.Close()
	}
	return errors.Join(err, conn.Close())
}

// dsn returns the data source name of all nodes.
func dsn(c *testcluster.Cluster) string {
	var addresses []string
	for i := 1; i <= c.Size(); i++ {
		addresses = append(addresses, c.Address(i))
	}
	return "rsqld://" + strings.Join(addresses, ",") + "/?spread=true&cred=" + c.Credential()
}

// outcome is the result of a suite.
type outcome struct {
	passed, explained int
	failed            []string
	// said is the output outside of tests.
	said string
}

// run runs the suite and compares the failed tests with the expected ones.
func (s *suite) run(ctx context.Context, clusters []*testcluster.Cluster, environment ...string) (o outcome, err error) {
	known, err := s.expected()
	if err != nil {
		return o, err
	}
	command := exec.CommandContext(ctx, "go", append([]string{"test", "-count=1", "-json", "-p=1", "-timeout=15m"}, s.args...)...)
	command.Dir = s.dir
	command.Env = append(os.Environ(), "SQLX_SQLITE_DSN="+suiteFile, "SQLX_POSTGRES_DSN=skip", "SQLX_MYSQL_DSN=skip", "CGO_ENABLED=0")
	command.Env = append(command.Env, environment...)
	var complaints bytes.Buffer
	command.Stderr = &complaints
	out, err := command.StdoutPipe()
	if err != nil {
		return o, err
	}
	before := committed(clusters)
	if err := command.Start(); err != nil {
		return o, err
	}
	o = results(bufio.NewScanner(out), known)
	// The exit code only shows that tests failed, which run evaluates itself.
	var exit *exec.ExitError
	if err := command.Wait(); err != nil && !errors.As(err, &exit) {
		return o, err
	}
	for name := range known {
		o.failed = append(o.failed, name+" (expected to fail, but passed or was not run)")
	}
	if entries := committed(clusters) - before; entries < leastEntries {
		o.failed = append(o.failed, fmt.Sprintf("only %d entries were written, want %d: the suite did not use the cluster", entries, leastEntries))
	}
	if o.passed+o.explained == 0 {
		return o, fmt.Errorf("no test ran: %s%s", complaints.String(), tail(o.said, 20))
	}
	for _, name := range o.failed {
		fmt.Printf("suite=%s failed: %s\n", s.name, name)
	}
	return o, nil
}

// committed returns the sum of the commit indexes of the clusters.
func committed(clusters []*testcluster.Cluster) (sum int) {
	for _, c := range clusters {
		sum += int(c.Node(1).Status().Raft.Commit)
	}
	return sum
}

// event is a line of go test -json.
type event struct {
	Action, Test, Output string
}

// results counts the results of go test. It removes expected failures from known.
func results(lines *bufio.Scanner, known map[string]bool) (o outcome) {
	lines.Buffer(nil, 16<<20)
	output := map[string]*strings.Builder{}
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			continue
		}
		test, _, within := strings.Cut(e.Test, "/")
		if within && e.Action != "output" {
			continue
		}
		e.Test = test // the output of subtests belongs to their test
		if e.Test == "" {
			o.said += e.Output
			continue
		}
		switch e.Action {
		case "output":
			if output[e.Test] == nil {
				output[e.Test] = new(strings.Builder)
			}
			output[e.Test].WriteString(e.Output)
		case "pass", "skip":
			o.passed++
		case "fail":
			if known[e.Test] {
				delete(known, e.Test)
				o.explained++
				continue
			}
			o.failed = append(o.failed, e.Test)
			if b := output[e.Test]; b != nil {
				fmt.Print(tail(b.String(), 40))
			}
		}
	}
	return o
}

func tail(text string, lines int) string {
	all := strings.SplitAfter(text, "\n")
	return strings.Join(all[max(0, len(all)-lines):], "")
}

// expected returns the names of the tests that are expected to fail.
func (s *suite) expected() (map[string]bool, error) {
	text, err := os.ReadFile(filepath.Join(s.dir, "expected.txt"))
	if errors.Is(err, fs.ErrNotExist) {
		return map[string]bool{}, nil
	}
	known := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if name, _, _ := strings.Cut(strings.TrimSpace(line), " "); name != "" && name[0] != '#' {
			known[name] = true
		}
	}
	return known, err
}
