package watch

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Records of the log become sentences with the names of the members. The audit log is not shown.
func TestJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j Journal
		log := slog.New(j.Handler(slog.DiscardHandler)).With("node", 2)
		role := func(role string, leader, term int, why string) {
			log.Info(roleChanged, "role", role, "term", term, "leader", leader, "why", why)
		}
		role("follower", 1, 2, "heard a leader")
		role("pre-candidate", 0, 2, "election timeout")
		time.Sleep(3 * time.Millisecond)
		role("candidate", 0, 3, "won pre-election")
		time.Sleep(4 * time.Millisecond)
		role("leader", 2, 3, "won election")
		role("follower", 0, 3, "lost quorum")
		log.Info("configuration changed", "configuration", "voters=[1 2] outgoing=[1]")
		log.Info("configuration changed", "configuration", "voters=[1 2] learners=[3]")
		log.Info("done", Hidden, "audit", "user", "user", "secret")
		log.With(Hidden).Warn("refused a connection from 192.0.2.1:1234")
		log.Warn("the disk has little space", "free", 1)
		log.Warn("the archive cannot be written", "err", "access denied")
		log.Info("transferring leadership", "peer", 1)
		log.Warn("slow statement", "dur", 1500400*time.Microsecond, "waited", time.Second, "sql", "select 'secret'")
		log.Debug("voted")
		events, count := j.Since(0, 2, func(id string) string { return "n" + id })
		want := []string{
			"n2 receives no heartbeats, and asks whether the others would vote for it.",
			"n2 requests votes for term 3.",
			"n2 has the votes of a majority and is the leader of term 3. The election took 7ms.",
			"n2 reaches no majority any more, and steps down.",
			"The voters are n1, n2. The learners are n3.",
			"n2: the disk has little space",
			"n2: the archive cannot be written: access denied",
			"n2 transfers its leadership to n1.",
			"A statement took 1.5s on n2, of which it waited 1s for other writers. The command rsqld top lists the statements.",
		}
		var got []string
		for _, e := range events {
			got = append(got, e.Text)
		}
		if strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("the events are:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		for range 2 * journalSize {
			log.Info("node is up")
		}
		if events, _ := j.Since(count, 2, func(id string) string { return id }); len(events) != journalSize {
			t.Errorf("%d events are kept", len(events))
		}
	})
}

// A Tracer keeps times only while it is watched, and returns the first one of each step that covers an entry.
func TestTracer(t *testing.T) {
	var tracer Tracer
	tracer.Note(Stored, 1, 0, started.Add(1))
	if tracer.Watched() || tracer.Moments(1) != nil {
		t.Error("a tracer without watchers keeps times")
	}
	end := tracer.Watch()
	for i := range uint64(2 * traceSize) {
		tracer.Note(Stored, 2*i, 0, started.Add(time.Duration(i)))
	}
	tracer.Note(Requested, 2*traceSize, 0, started.Add(5))
	index := uint64(2*2*traceSize - 5)
	if m := tracer.Moments(index); len(m) != 1 || m[0] != (Moment{Stored, 0, 2*traceSize - 2}) {
		t.Errorf("entry %d: %+v", index, m)
	}
	end()
	end()
	if tracer.Watched() {
		t.Error("the tracer is watched without watchers")
	}
}
