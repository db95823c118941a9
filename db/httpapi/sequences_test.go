package httpapi_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/db/httpapi/internal/hrana"
	"github.com/rsqld/rsqld/db/internal/explore"
	"github.com/rsqld/rsqld/testcluster/whole"
)

var (
	printTraces    = flag.Bool("traces", false, "print the answers of each sequence, to compare two versions")
	sequenceLength = flag.Int("length", 2, "the number of freely chosen statements after the fault of a sequence")
)

// The statements of the sequences. Each write has a row of its own.
const (
	readRows     = "with n as (select count(*) from u) select * from n"
	writeRow     = "insert into t values(ROW)"
	writeReturns = "insert into t values(ROW) returning a"
	breakKey     = "insert into u values(-1, -2)"
	rollsBack    = "insert or rollback into u values(1, 1) returning id"
)

// TestSequences begins a transaction in the form of each client, lets each fault meet it, and continues with every
// short sequence of statements. The method run of sequence has the rules.
func TestSequences(t *testing.T) {
	length := *sequenceLength
	if testing.Short() {
		length = 1
	}
	atNodeAndProxy(t, whole.Options{Nodes: 1}, func(c *whole.Cluster, a *application) {
		a.must("create table u(id integer primary key, parent references u deferrable initially deferred)",
			"insert into u values(1, 1)")
		isReported := make(map[string]bool)
		for path := range explore.All() {
			s := &sequence{application: a.another(), cluster: c}
			s.form = explore.Choose(path, slices.Sorted(maps.Keys(clientForms))...)
			s.begin(explore.Choose(path, "none", "conflict", "idle", "gone", "foreign key", "or rollback", "savepoint"), a)
			for i := range length {
				s.run(explore.Choose(path, readRows, writeRow, writeReturns, "begin", "commit", "rollback"))
				if s.isOrdinary() {
					break
				}
				if i == 0 && s.hasFailedCommit && explore.Choose(path, false, true) {
					time.Sleep(hrana.DefaultStreamIdle + time.Second)
					s.trace = append(s.trace, "pause")
				}
			}
			s.run(readRows)
			s.run(writeRow)
			s.run(writeRow)
			s.pipeline(`{"type":"close"}`)
			a.must("delete from t")
			if key := s.form + s.violation; s.violation != "" && !isReported[key] {
				isReported[key] = true
				c.Errorf("%s with %s:\n%s", s.violation, s.form, strings.Join(s.trace, "\n"))
			}
			if *printTraces {
				fmt.Println(c.Name(), s.form, strings.Join(s.trace, " | "))
			}
		}
	})
}

// A client that has queued the statements of a savepoint sends them although the SAVEPOINT has failed.
func TestSavepointAfterFailedCommit(t *testing.T) {
	queue := func(s *sequence) {
		s.run("commit")
		s.hasBegun, s.hasFailedCommit = true, false
		for _, sql := range []string{"savepoint s", writeRow, writeRow, "rollback to s", "release s"} {
			if s.form == "serverless" {
				s.pipeline(`{"type":"get_autocommit"}`)
			}
			s.isOpen = true // it has queued the statement before it reads any answer
			s.run(sql)
		}
		s.hasBegun = false
	}
	for _, form := range []string{"sqlite3", "serverless"} {
		t.Run(form, func(t *testing.T) { runSequence(t, form, "conflict", queue) })
	}
}

// The serverless client for JavaScript reads the state in both ways.
func TestServerlessLearnsOfRollback(t *testing.T) {
	runSequence(t, "serverless", "none", func(s *sequence) {
		s.pipeline(`{"type":"get_autocommit"}`)
		s.run(rollsBack)
	})
}

// runSequence checks the rules for one sequence, after which a write must commit alone.
func runSequence(t *testing.T, form, fault string, statements func(*sequence)) {
	atNodeAndProxy(t, whole.Options{Nodes: 1}, func(c *whole.Cluster, a *application) {
		a.must("create table u(id integer primary key, parent)", "insert into u values(1, 1)")
		s := &sequence{application: a.another(), cluster: c, form: form}
		s.begin(fault, a)
		statements(s)
		if s.run(writeRow); s.violation != "" || len(s.stored) != 1 {
			c.Errorf("%d rows are stored; %s:\n%s", len(s.stored), s.violation, strings.Join(s.trace, "\n"))
		}
	})
}

// sequence is a program with a libSQL client.
type sequence struct {
	libsqlClient
	cluster *whole.Cluster
	form    string
	// hasBegun reports that the program has begun a transaction, and has not tried to end it.
	hasBegun bool
	// hasFailedCommit is set from the failure of a COMMIT that ends the transaction until the next BEGIN or ROLLBACK.
	// errors counts the failed writes in that time.
	hasFailedCommit bool
	errors          int
	// loss is the fault that has ended the transaction in the cluster, until the program tries to end it too.
	loss string
	// pending contains the rows of the open transaction, and stored those that must be in the table.
	pending, stored []int64
	trace           []string
	violation       string
}

// begin begins a transaction with a write, and causes a fault. other is another client.
func (s *sequence) begin(fault string, other *application) {
	switch {
	case fault == "savepoint" && s.form == "libsql exec":
		s.run("savepoint s;" + writeRow)
	case fault == "savepoint":
		s.run("savepoint s")
	case fault == "conflict":
		s.run("begin concurrent")
		s.run(readRows)
	default:
		s.run("begin")
	}
	s.run(writeRow)
	s.trace = append(s.trace, "fault: "+fault)
	if fault == "idle" || fault == "gone" {
		s.loss = fault
	}
	switch fault {
	case "conflict", "idle":
		other.must("insert into u(parent) values(1)")
	case "gone": // as if its node had stopped
		token := s.stream
		s.pipeline(`{"type":"close"}`)
		s.stream = token
	case "foreign key":
		s.run(breakKey)
	case "or rollback":
		s.run(rollsBack)
	}
}

// believesOpen reports whether the client takes a transaction for open.
func (s *sequence) believesOpen() bool { return s.asks && s.isOpen || !s.asks && s.hasBegun }

// isOrdinary reports whether nothing is left of the transaction.
func (s *sequence) isOrdinary() bool { return !s.believesOpen() && !s.hasFailedCommit }

// run sends a statement, and checks the rules.
func (s *sequence) run(statement string) {
	row, wasOpen, writes := int64(len(s.trace)), s.believesOpen(), strings.Contains(statement, "ROW")
	sql := strings.Replace(statement, "ROW", fmt.Sprint(row), 1)
	code := clientForms[s.form](&s.libsqlClient, sql)
	s.trace = append(s.trace, fmt.Sprintf("%s => %s (open: %t)", sql, code, s.isOpen))
	s.checkLoss(sql, code)
	switch begins := strings.HasPrefix(sql, "begin") || strings.HasPrefix(sql, "savepoint"); {
	case begins && code == "":
		s.hasBegun, s.hasFailedCommit, s.pending = true, false, nil
	case sql == "commit" && code == "":
		s.hasBegun, s.stored, s.pending = false, append(s.stored, s.pending...), nil
	case sql == "commit" && code == "SQLITE_CONSTRAINT" && !strings.HasPrefix(s.form, "libsql"): // it stays open
	case sql == "commit":
		s.hasBegun, s.hasFailedCommit, s.pending = false, true, nil
	case sql == "rollback", sql == rollsBack:
		s.hasBegun, s.hasFailedCommit, s.pending = false, false, nil
	case code == "" || !s.hasFailedCommit:
	case sql == readRows, begins:
		s.violate("only a write may fail after a failed COMMIT")
	case statement != writeReturns || s.form != "libsql prepare": // otherwise the client cannot learn the state
		if s.errors++; s.errors > 1 {
			s.violate("a second write fails after a failed COMMIT")
		}
	}
	if writes && code == "" && (wasOpen || s.believesOpen()) {
		s.pending = append(s.pending, row)
	} else if writes && code == "" {
		s.stored = append(s.stored, row)
	}
	rows, err := s.cluster.Node(1).Query(driver.LevelLinearizable, "select a from t order by a")
	switch got := slices.Concat(rows...); {
	case err != nil:
		s.cluster.Fatal(err)
	case len(got) > len(s.stored):
		s.violate("a write of a transaction commits alone")
	case fmt.Sprint(got) != fmt.Sprint(s.stored):
		s.violate("a successful write is neither stored nor in an open transaction")
	}
}

// checkLoss checks that a statement of a lost transaction fails with a code for which programs retry the transaction.
func (s *sequence) checkLoss(sql, code string) {
	switch {
	case s.loss == "":
	case s.loss == "gone" && sql == "commit" && code == "OUTCOME_UNKNOWN": // it may repeat a successful one
		s.loss = ""
	case sql == "rollback", sql == "begin" && code == "":
		s.loss = ""
	case sql == "begin": // the error may be that a transaction is open
	case !isRetryable(code):
		s.violate("a lost transaction is not reported with a retryable code")
	case sql == "commit":
		s.loss = ""
	}
}

// isRetryable reports whether the loop in the manual repeats a transaction after an error with a code.
func isRetryable(code string) bool {
	return code == "SQLITE_BUSY" || code == "NO_QUORUM" || code == "SHUTTING_DOWN"
}

func (s *sequence) violate(rule string) {
	if s.violation == "" {
		s.violation = rule
	}
}
