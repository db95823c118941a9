package oracle

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 2*onePass, "the number of seeds without -short")
	clusters  = flag.Uint64("clusters", 2, "the number of clusters that share the seeds")
	keepGoing = flag.Bool("keep-going", false, "continue with the next seed after a difference")
)

const (
	// onePass is the number of seeds that go through the combinations of features and routes.
	onePass = 28
	// manySeeds need each exception.
	manySeeds = 1000
)

// seedCount returns the number of seeds of this run.
func seedCount() uint64 {
	if testing.Short() {
		return 11 // each feature, each route and a restart
	}
	return *seeds
}

// isRepresentative reports whether the seeds of this run must have every property that the generator promises. A few dozen
// arbitrary ones may lack one by chance.
func isRepresentative() bool {
	return *firstSeed == 1 && seedCount() >= 2*onePass || seedCount() >= 10*onePass
}

func start(t *testing.T) *cluster {
	t.Helper()
	c, err := startCluster(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// TestSameAsSQLite proves that a cluster and plain SQLite give the same answers to random scripts, and store the same rows.
func TestSameAsSQLite(t *testing.T) {
	t.Parallel()
	tallies := make([]*tally, *clusters)
	queue := make(chan []uint64, seedCount())
	for _, round := range rounds(*firstSeed, seedCount()) {
		queue <- round
	}
	close(queue)
	t.Run("cluster", func(t *testing.T) {
		for i := range *clusters {
			tallies[i] = newTally()
			t.Run(fmt.Sprint(i+1), func(t *testing.T) {
				t.Parallel()
				c := start(t)
				for round := range queue {
					if t.Failed() && !*keepGoing {
						return
					}
					var scripts []script
					for _, seed := range round {
						scripts = append(scripts, generate(seed))
					}
					for n, err := range c.compare(t.Context(), tallies[i], scripts...) {
						if err != nil {
							report(t, c, round[n], err)
						}
					}
				}
			})
		}
	})
	total := newTally()
	for _, part := range tallies {
		total.add(part)
	}
	t.Logf("oracle: seeds=%d databases=%d requests=%d failed_part_way=%d restarts=%d", seedCount(), databases, total.requests, total.partWay, total.restarts)
	for _, e := range exceptions {
		t.Logf("oracle: accepted %d times: %s", total.accepted[e], e)
	}
	if !t.Failed() && isRepresentative() {
		checkCoverage(t, total)
	}
}

// report fails the test with the shortest script that it finds for a difference. The script stays whole if the difference needs
// the other scripts of its round.
func report(t *testing.T, c *cluster, seed uint64, err error) {
	s := generate(seed)
	first, differs := errors.AsType[*difference](err)
	if !differs {
		t.Errorf("seed %d with %+v: %v", seed, s.options, err)
		return
	}
	s = reduce(s, func(shorter script) bool {
		again := c.compare(t.Context(), newTally(), shorter)[0]
		d, differs := errors.AsType[*difference](again)
		if differs = differs && d.subject == first.subject; differs {
			err = again
		}
		return differs
	})
	t.Errorf("seed %d differs from SQLite:\n%v%v", seed, s, err)
}

// checkCoverage fails if the scripts have become too harmless to prove much.
func checkCoverage(t *testing.T, total *tally) {
	if 3*total.partWay < total.requests {
		t.Errorf("%d of %d requests fail after they have changed a row, want a third", total.partWay, total.requests)
	}
	if total.restarts == 0 || total.atFollowers == 0 {
		t.Errorf("%d restarts and %d requests at followers, want some of both", total.restarts, total.atFollowers)
	}
	for _, r := range []route{viaDriver, viaLibSQL, viaRequest, viaExecute} {
		properties := []string{withArguments, withRows}
		if r.hasTransactions() {
			properties = append(properties, inTransaction, beginConcurrent)
		}
		if r == viaDriver {
			properties = append(properties, string(cancelled), string(undoneAfterVirtual))
		}
		for _, g := range r.groupings() {
			properties = append(properties, string(g))
		}
		for _, property := range properties {
			if total.kinds[kind{r, property}] == 0 {
				t.Errorf("no request at %s has the property %q", r, property)
			}
		}
	}
	for _, e := range exceptions {
		if seedCount() >= manySeeds && total.accepted[e] == 0 {
			t.Errorf("no script needs the exception %q: remove it", e)
		}
	}
}

// TestExceptionsAreDocumented proves that the table in the manual has one row for each exception, and no other.
func TestExceptionsAreDocumented(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/sql.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n### Requests and transactions\n")
	_, rows, _ := strings.Cut(section, "|---|\n")
	rows, _, _ = strings.Cut(rows, "\n\n")
	var documented []exception
	for _, cell := range regexp.MustCompile(`(?m)^\| (.*?) \|`).FindAllStringSubmatch(rows, -1) {
		documented = append(documented, exception(cell[1]))
	}
	if !slices.Equal(documented, exceptions) {
		t.Errorf("the manual has the rows\n%q, want\n%q", documented, exceptions)
	}
}

// TestReduce proves that a reduction keeps exactly the statements that a failure needs.
func TestReduce(t *testing.T) {
	s := generate(1)
	s.requests[7] = newRequest(atomic, "select 1", "select 'cause'", "select 2")
	s.requests[30] = single("select 'effect'")
	s = reduce(s, func(s script) bool {
		return strings.Contains(s.String(), "'cause'") && strings.Contains(s.String(), "'effect'")
	})
	if got, want := fmt.Sprint(s.schema, s.requests), "[] [select 'cause'; select 'effect';]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// scriptsPerInterleaving is the number of seeds of scripts that take about as long as one interleaving.
const scriptsPerInterleaving = 14

// TestInterleavedSameAsSQLite proves that transactions of both kinds that run at the same time have the answers and the effects that
// plain SQLite gives them in the order of their commits, also if the leader is killed.
func TestInterleavedSameAsSQLite(t *testing.T) {
	t.Parallel()
	c, total := start(t), interleavingTally{}
	for _, seeds := range rounds(*firstSeed, max(1, seedCount()/scriptsPerInterleaving)) {
		var round []interleaving
		for _, seed := range seeds {
			round = append(round, generateInterleaving(seed))
		}
		if err := c.interleave(t.Context(), round, &total); err != nil {
			if t.Errorf("seeds %d: %v", seeds, err); !*keepGoing {
				return
			}
		}
	}
	t.Logf("oracle: interleavings: %+v", total)
	if isRepresentative() && min(total.pipelined, total.concurrent, total.conflicts, total.kills, total.polled) == 0 {
		t.Errorf("the interleavings are too harmless to prove much: %+v", total)
	}
}
