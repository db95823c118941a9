package waiting

import (
	"testing"
	"time"

	"github.com/rsqld/rsqld/db/internal/contact"
)

// nextQuestion advances a clock to the next question.
func nextQuestion(l *List, now *time.Time) Question {
	for {
		q, pause := l.Next(*now)
		if pause == 0 {
			return q
		}
		*now = now.Add(pause)
	}
}

func TestWhoLeaves(t *testing.T) {
	for name, test := range map[string]struct {
		stake  Stake
		isLong bool
		// These say whether it leaves an unheard node whose work the leader has kept, has lost, and has lost while
		// another transaction has the lock.
		ifPending, ifLost, ifBusy bool
	}{
		"read":        {WorkAtNode, false, true, true, true},
		"long read":   {WorkAtNode, true, false, false, false},
		"write":       {WorkAtLeader, false, true, true, false},
		"long write":  {WorkAtLeader, true, false, true, false},
		"transaction": {Transaction, false, false, true, true},
	} {
		for answer, want := range map[contact.Answer]bool{
			{Heard: true}: false, {Pending: true}: test.ifPending, {}: test.ifLost, {Busy: true}: test.ifBusy,
			{Hangs: true}: true, {Hangs: true, Computes: true}: test.ifLost,
		} {
			l, now := NewList(), time.Now()
			r, elsewhere := &Request{Node: 1, Stake: test.stake}, &Request{Node: 2, Stake: test.stake}
			l.Add(r, now, 0)
			l.Add(elsewhere, now, 0)
			now = now.Add(time.Minute)
			q := Question{Node: 1, asked: now}
			if test.isLong {
				l.Answered(q, contact.Answer{Heard: true}, now)
			}
			leaving := l.Answered(q, answer, now)
			if (len(leaving) == 1) != want || l.Remove(r) != want || l.Remove(elsewhere) || !l.IsEmpty() {
				t.Errorf("%s, %+v: %d requests leave", name, answer, len(leaving))
			}
		}
	}
}

// Another read may have been the one that computed.
func TestLongReadLeavesWhenNoneComputes(t *testing.T) {
	l, now := NewList(), time.Now()
	l.Add(&Request{Node: 1, Stake: WorkAtNode}, now, 0)
	now = now.Add(longRequest)
	for i, answer := range []contact.Answer{{Heard: true}, {Hangs: true, Computes: true}, {Hangs: true}} {
		if leaving := l.Answered(Question{Node: 1, asked: now}, answer, now); (len(leaving) == 1) != (i == 2) {
			t.Errorf("%+v: %d requests leave", answer, len(leaving))
		}
	}
}

func TestAnswerSparesLaterTransaction(t *testing.T) {
	l, now := NewList(), time.Now()
	early, late := &Request{Node: 1, Stake: Transaction}, &Request{Node: 1, Stake: Transaction}
	l.Add(early, now, 0)
	q := nextQuestion(l, &now)
	l.Add(late, now.Add(time.Millisecond), 0)
	if leaving := l.Answered(q, contact.Answer{}, now.Add(time.Second)); len(leaving) != 1 || leaving[0] != early {
		t.Errorf("%v leave", leaving)
	}
}

func TestQuestionsAreFew(t *testing.T) {
	for name, test := range map[string]struct{ arrivals, most int }{"a long write": {0, 30}, "overload": {20, 180}} {
		l, now, questions := NewList(), time.Now(), 0
		l.Add(&Request{Node: 1, Stake: WorkAtLeader}, now, 0)
		for end := now.Add(time.Minute); now.Before(end); questions++ {
			q := nextQuestion(l, &now)
			l.Answered(q, contact.Answer{Heard: true}, now)
			for range test.arrivals {
				l.Add(&Request{Node: 1, Stake: WorkAtNode}, now, 0)
			}
		}
		if questions > test.most {
			t.Errorf("%s causes %d questions in a minute", name, questions)
		}
	}
}

func TestPatienceGrowsWithDistance(t *testing.T) {
	l, now := NewList(), time.Now()
	begun := now
	l.Add(&Request{Node: 1, Stake: WorkAtNode}, now, 100*time.Millisecond)
	if waited := nextQuestion(l, &now).asked.Sub(begun); waited != 600*time.Millisecond {
		t.Errorf("the first question is due after %v", waited)
	}
}
