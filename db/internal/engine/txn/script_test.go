package txn_test

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/engine/txn"
)

// TestScripts runs the files in testdata, each of which shows a mechanism or a rule. After a change, -rewrite updates
// their outputs: read the difference. Before each line of input, 10 ms pass.
//
//	schema [views=N] [version=N]   begins a new database. Transactions take a view after N replays, or never.
//	A, B, C [OPTION]…              sends each line as a request of that client
//	write [pending]                proposes each line as a single write, and applies all entries unless it is pending
//	apply                          applies all pending entries
//	drop                           loses the oldest pending entry
//	query                          reads committed rows
//	sleep DURATION                 lets time pass
//	checkpoint                     discards all views
//
// A plain "begin" is concurrent because of the setting sql.transactions. A commit is applied at once, unless it has the
// option pending. The other options are:
//
//	final                          refuses provisional results, and so shortcuts
//	turns                          says that the statement has waited for its turn in package rowlock
//	times=N                        sends the lines N times, and shows only the last results
//	cancel=N, preempt=N, kill=N    interrupts the call at its Nth execution of a statement
//
// A result is followed by the numbers of reads and writes that the leader has executed for it, and by these words:
//
//	misses       so many executions on a view were taken back
//	view         the statements of the transaction are on a view
//	shortcut     its results are not validated, because of a shortcut
//	keeps-lock   it keeps the write lock
//	large        other transactions will not speculate on its entry
//	displaces    it has taken an id that another transaction had reserved
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			var s script
			datadriven.RunTest(t, path, s.execute)
			s.finish()
		})
	})
}

// script is the state of one file.
type script struct {
	*leader
	named map[string]*client
}

func (s *script) execute(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "schema":
		if s.leader != nil {
			s.finish()
		}
		s.leader = newLeader(t, uint32(number(t, d, "version", model.NewestVersion)), d.Input, 1)
		s.named = make(map[string]*client)
		txn.SetViewAfter(s.Manager, number(t, d, "views", math.MaxInt))
	case "A", "B", "C":
		var results string
		for range number(t, d, "times", 1) {
			results = eachLine(d, func(line string) string { return s.request(t, d, line) })
		}
		return results
	case "write":
		return eachLine(d, func(line string) string {
			if s.holder() != nil {
				return "waits for the lock"
			}
			s.write(line)
			if d.HasArg("pending") {
				return "pending"
			}
			return s.applyAll()
		})
	case "apply":
		return s.applyAll()
	case "query":
		return eachLine(d, func(line string) string { return cmp.Or(s.query(line), "no rows") })
	case "drop":
		s.drop(0)
	case "sleep":
		duration, err := time.ParseDuration(d.CmdArgs[0].Key)
		s.check(err)
		time.Sleep(duration)
	case "checkpoint":
		s.checkpoint()
	default:
		d.Fatalf(t, "unknown command %q", d.Cmd)
	}
	return "ok"
}

// request executes a line for the client of a command.
func (s *script) request(t *testing.T, d *datadriven.TestData, line string) string {
	r := request{isFinal: d.HasArg("final"), takesTurns: d.HasArg("turns")}
	for _, f := range []fault{cancel, preempt, kill} {
		if d.HasArg(string(f)) {
			r.fault = f
			r.faultAt = number(t, d, string(f), 0)
		}
	}
	c := s.named[d.Cmd]
	switch {
	case strings.HasPrefix(line, "begin"):
		if c != nil && c.Err() == nil {
			d.Fatalf(t, "%s has an open transaction", d.Cmd)
		}
		s.named[d.Cmd] = s.begin(kind(line))
		return "ok"
	case line == "commit":
		result := c.commit(r)
		if !d.HasArg("pending") && s.applyAll() != "ok" {
			result += ", but an entry has failed"
		}
		return result
	case line == "rollback":
		return c.rollback(r)
	}
	return c.run(line, r)
}

func (s *script) applyAll() string {
	failed := 0
	for len(s.pending) > 0 {
		if !s.applyNext() {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Sprint("entries that have failed: ", failed)
	}
	return "ok"
}

// eachLine returns the results of f for the lines of a command's input.
func eachLine(d *datadriven.TestData, f func(line string) string) string {
	var results strings.Builder
	for line := range strings.SplitSeq(d.Input, "\n") {
		time.Sleep(10 * time.Millisecond)
		fmt.Fprintln(&results, f(line))
	}
	return results.String()
}

// number returns the value of an option, or a default.
func number(t *testing.T, d *datadriven.TestData, option string, otherwise int) int {
	arg, found := d.Arg(option)
	if !found {
		return otherwise
	}
	n, err := strconv.Atoi(arg.SingleVal(t))
	if err != nil {
		d.Fatalf(t, "%s: %v", option, err)
	}
	return n
}
