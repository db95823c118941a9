package process

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
)

// `make soak` runs the drills, which are the tests whose names begin with TestDrill. With the build tag soak, each
// drill takes its full time, checks time limits and prints a summary line. Without the tag
// they are short, and those that need an otherwise idle machine are excluded.
//
// The cluster of a drill has several databases, which share its clients. Most other tests have only the default database.

var databaseCount = flag.Int("databases", 3, "number of databases in a drill, including the default database")

// onlyDefault lists the databases of a cluster in which none was created.
var onlyDefault = []string{driver.DefaultDatabase}

// drillDatabases creates the databases of a drill and returns their names.
func drillDatabases(t *testing.T, config driver.Config) []string {
	t.Helper()
	return CreateDatabases(t, config, *databaseCount)
}

// progress counts the successful operations in each database.
type progress []atomic.Int64

// total returns the sum over all databases.
func (p progress) total() (sum int64) {
	for i := range p {
		sum += p[i].Load()
	}
	return sum
}

// await waits until each database has had its share of further operations. The total would hide a database that is stuck.
func (p progress) await(t *testing.T, more int64, what string) {
	t.Helper()
	targets := make([]int64, len(p))
	for i := range p {
		targets[i] = p[i].Load() + more/int64(len(p))
	}
	for i, target := range targets {
		harness.AwaitMore(t, target-p[i].Load(), fmt.Sprint(what, " in database number ", i), p[i].Load)
	}
}

// verified proves with rsqld verify that all nodes have the same content in all databases.
func verified(t *testing.T, nodes ...*Process) {
	t.Helper()
	verifiedAt(t, nodes[0].Config(), len(nodes))
}

// verifiedAt is verified for the cluster of a configuration. It waits for nodes that do not answer yet, but not for one that
// differs.
func verifiedAt(t *testing.T, config driver.Config, nodes int) {
	t.Helper()
	harness.Eventually(t, "rsqld verify to report equal nodes", func(context.Context) error {
		printed, code := Run(t, "", "verify", "--addr", config.Addresses[0], "--cred", config.Credential)
		if strings.Contains(printed, ",differs") {
			t.Fatalf("verify exits with %d: %s", code, printed)
		}
		if code != 0 || strings.Count(printed, ",equal") != nodes {
			return fmt.Errorf("exit %d: %s", code, printed)
		}
		return nil
	})
}

// lasting returns the duration of a drill.
func lasting(short, full time.Duration) time.Duration {
	if soaking {
		return full
	}
	return short
}

// report prints the summary line of a drill.
func report(format string, args ...any) {
	if soaking {
		name, figures, _ := strings.Cut(fmt.Sprintf(format, args...), " ")
		fmt.Printf("drill=%s databases=%d %s\n", name, *databaseCount, figures)
	}
}

// counted formats counts in the order of their names.
func counted(counts map[string]int) string {
	var b strings.Builder
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&b, " %s=%d", what, counts[what])
	}
	return b.String()
}
