package history

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// parse parses a history with one transaction per line:
//
//	A 1-4 x+1 y=1,2       committed, from 1 to 4: appends 1 to x, reads 1 and 2 in y
//	B 1-! x+1             aborted
//	C 1-? x+1             of unknown outcome
//	D 1-4 session=2 x=    stale, of session 2: reads x, which is empty
//	E 1-4 follows=A x+3   comes after A
//	F 1-4 save x+1 undo release
//	G 1-! x+1 y=2 confirm  its reads so far are final
//	H 1-4 @7 x+1@8        reads the time 7, and stores the time 8 with its append
func parse(t *testing.T, text string) (history []*Transaction) {
	t.Helper()
	number := func(text string) int64 {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	named := make(map[string]*Transaction)
	for line := range strings.Lines(strings.TrimSpace(text)) {
		fields := strings.Fields(line)
		tx := &Transaction{Client: fields[0]}
		begin, end, _ := strings.Cut(fields[1], "-")
		tx.Begin = number(begin)
		switch end {
		case "!":
			tx.Outcome = Aborted
		case "?":
			tx.Outcome = Unknown
		default:
			tx.End = number(end)
		}
		for _, field := range fields[2:] {
			field, at, hasTime := strings.Cut(field, "@")
			key, value, reads := strings.Cut(field, "=")
			list, appended, appends := strings.Cut(field, "+")
			switch {
			case key == "session":
				tx.Session, tx.Stale = int(number(value)), true
			case key == "connection":
				tx.Connection = value
			case key == "confirm":
				tx.Confirm()
			case key == "follows":
				tx.Follows = named[value]
			case reads:
				o := Operation{Kind: Read, Key: key}
				for _, v := range strings.FieldsFunc(value, func(r rune) bool { return r == ',' }) {
					o.List = append(o.List, number(v))
				}
				tx.Operations = append(tx.Operations, o)
			case appends:
				tx.Operations = append(tx.Operations, Operation{Kind: Append, Key: list, Value: number(appended)})
			default:
				kind, known := map[string]Kind{"save": Savepoint, "undo": RollbackTo, "release": Release, "": Clock}[field]
				if !known {
					t.Fatalf("no operation %q", field)
				}
				tx.Operations = append(tx.Operations, Operation{Kind: kind})
			}
			if hasTime {
				tx.Operations[len(tx.Operations)-1].Time = number(at)
			}
		}
		named[tx.Client] = tx
		history = append(history, tx)
	}
	return history
}

// Check finds each anomaly with its name and no other, and accepts similar histories without an anomaly.
func TestCheck(t *testing.T) {
	for _, test := range []struct{ name, history, want string }{
		{"in order", `
			A 1-2 x+1
			B 3-4 x=1 x+2 x=1,2
			C 5-6 x=1,2`, ""},
		{"value twice in the history", `
			A 1-2 x+1
			B 3-4 x+1`, "invalid history"},

		{"unknown write after a later one of its connection", `
			A 1-? connection=a x+1
			B 3-4 connection=a x+2
			C 5-6 x=2,1`, "G0-realtime"},
		{"unknown write after a later one of another connection", `
			A 1-? connection=a x+1
			B 3-4 connection=b x+2
			C 5-6 x=2,1`, ""},
		{"unknown write after a read and an unknown write of its connection", `
			A 1-? connection=a x+1
			B 3-4 connection=a x=
			C 5-? connection=a x+2
			D 7-8 connection=a x=2,1 x+3`, ""},

		{"own append missing", `
			A 1-2 x+1 x=`, "internal"},
		{"not repeatable", `
			A 1-9 x= x=1
			B 2-3 x+1`, "internal"},
		{"own append appears before it is made", `
			A 1-2 x=1 x+1`, "internal"},
		{"own append visible after a rollback", `
			A 1-2 save x+1 undo x=1`, "aborted read"},
		{"internal in an aborted transaction", `
			A 1-! x+1 x=`, "internal"},
		{"savepoints", `
			A 1-2 x+1 save x+2 save x+3 undo x=1,2 release undo x=1 x+4 save x+5 release x=1,4,5
			B 3-4 x=1,4,5`, ""},

		{"unwritten", `
			A 1-2 x=7`, "unwritten value"},
		{"doubled", `
			A 1-2 x+1
			B 3-4 x=1,1`, "duplicate append"},
		{"G1a", `
			A 1-! x+1
			B 3-4 x=1`, "aborted read"},
		{"provisional read of a lost value", `
			A 1-! x+1
			B 1-! y+2 x=1`, ""},
		{"provisional read after a confirmation", `
			A 1-! x+1
			B 1-! y+2 y=2 confirm x=1`, ""},
		{"provisional reads of two moments", `
			A 1-2 x+1
			B 1-! x= y+2 x=1`, ""},
		{"confirmed reads of two moments", `
			A 1-2 x+1
			B 1-! x= y+2 x=1 confirm`, "internal"},
		{"committed reads of two moments", `
			A 1-2 x+1
			B 1-3 x= y+2 x=1`, "internal"},
		{"provisional read without the own append", `
			B 1-! y+2 y=`, "internal"},
		{"lost value before the first append", `
			A 1-! x+1
			B 1-! x=1 y+2`, "aborted read"},
		{"lost value before the first append, with an unknown outcome", `
			A 1-! x+1
			B 1-? x=1 y+2`, "aborted read"},
		{"lost value in a confirmed read", `
			A 1-! x+1
			B 1-! x+2 x=1,2 confirm`, "aborted read"},
		{"own value in a confirmed read", `
			A 1-2 x+1
			B 3-! x+2 x=1,2 confirm
			C 5-6 x+3 x=1,3`, ""},
		{"a final read proves a commit", `
			A 1-? x+1
			B 2-! x=1
			C 5-6 x+2 x=2`, "incompatible orders"},
		{"a final read is not current", `
			A 1-2 x+1
			B 3-! x=`, "lost append"},
		{"G1a by savepoint", `
			A 1-2 save x+1 undo
			B 3-4 x=1`, "aborted read"},
		{"G1b", `
			A 1-9 x+1 x+2
			B 3-4 x=1`, "intermediate read"},
		{"incompatible orders", `
			A 1-9 x+1
			B 1-9 x+2
			C 1-9 x=1,2
			D 1-9 x=2,1`, "incompatible orders"},
		{"lost", `
			A 1-2 x+1
			B 1-2 x+2
			C 3-4 x=2`, "lost append"},
		{"not lost: the read began before", `
			A 1-4 x+1
			C 3-4 x=`, ""},

		{"G0", `
			A 1-9 x+1 y+1
			B 1-9 x+2 y+2
			C 1-9 x=1,2
			D 1-9 y=2,1`, "G0"},
		{"G1c", `
			A 1-9 x+1 y=1
			B 1-9 y+1 x=1`, "G1c"},
		{"G-single", `
			A 1-9 x= y=1
			B 1-9 x+1 y+1
			C 1-9 x=1`, "G-single"},
		{"G-single with a value that no transaction reads", `
			A 1-9 x= y=1
			B 1-9 x+1 y+1`, "G-single"},
		{"G2", `
			A 1-9 x= y+1
			B 1-9 y= x+1`, "G2"},
		{"G2 of three", `
			A 1-9 x= y+1
			B 1-9 y= z+1
			C 1-9 z= x+1`, "G2"},

		{"writes against time", `
			A 1-2 x+1
			B 3-4 x+2
			C 5-6 x=2,1`, "G0-realtime"},
		{"stale read of a transaction that is not stale", `
			A 1-2 x+1
			B 3-4 x=
			C 5-6 x=1`, "G-single-realtime"},
		{"stale read", `
			A 1-2 x+1
			B 3-4 session=1 x=
			C 5-6 x=1`, ""},
		{"stale session goes back", `
			A 1-9 x+1
			B 2-3 session=1 x=1
			C 4-5 session=1 x=`, "G-single-realtime"},
		{"stale sessions differ", `
			A 1-9 x+1
			B 2-3 session=1 x=1
			C 4-5 session=2 x=`, ""},
		{"a session has read a later write than the one it misses", `
			A 1-2 x+1
			B 4-9 y+1
			C 3-5 session=1 y=1
			D 6-7 session=1 x=
			E 8-9 x=1`, "G-single-realtime"},
		{"statements of one request out of order", `
			A 1-9 x+1
			B 1-9 follows=A x+2
			C 1-9 x=2,1`, "G0-realtime"},
		{"statements of one request in order", `
			A 1-9 x+1
			B 1-9 follows=A x+2
			C 1-9 x=1,2`, ""},

		{"unknown and not done", `
			A 1-? x+1
			B 3-4 x=`, ""},
		{"unknown and done", `
			A 1-? x+1
			B 3-4 x=
			C 5-6 x=1`, ""},
		{"unknown, done and undone again", `
			A 1-? x+1
			B 3-4 x=1
			C 5-6 x=`, "G-single-realtime"},
		{"unknown and done in part", `
			A 1-? x+1 y+1
			B 3-4 x=1 y=`, "G-single"},
		{"unknown, read only by another unknown one", `
			A 1-? x+1
			B 2-? x=1 y+1
			C 3-4 y=1 x=`, "G-single"},
		{"unknown, read before it began", `
			A 1-2 x=1
			B 3-? x+1`, "G1c-realtime"},

		{"times in order", `
			A 1-9 @3 x+1@5
			B 1-9 x+2@5
			C 1-9 @5 x=1,2 @6`, ""},
		{"equal times have no order", `
			A 1-9 x+1@5
			B 1-9 x+2@5
			C 1-9 x+3@5
			D 1-9 x=2,3,1`, ""},
		{"a write in the past", `
			A 1-9 x+1@5
			B 1-9 x+2@4
			C 1-9 x=1,2`, "clock"},
		{"a bid after the end of the auction", `
			A 1-9 @4 x+1
			B 1-9 @5 x= y+2`, "clock"},
		{"a write in the past behind one without a time", `
			A 1-9 x+1@7
			B 1-9 x+2 y+2
			C 1-9 y+3@4
			D 1-9 z+4@5
			E 1-9 x=1,2 y=2,3`, "clock"},
		{"times against the order of the clients", `
			A 1-2 @5
			B 3-4 @4`, "clock"},
		{"a time within another transaction", `
			A 1-9 @4 @6
			B 1-9 @5`, "clock"},
		{"two transactions at the same two times", `
			A 1-9 @4 @6
			B 1-9 @4 @6`, "clock"},
		{"time decreases in a transaction", `
			A 1-9 @5 x+1@4`, "internal"},
		{"the time of a final read", `
			A 1-9 x+1@4
			B 1-! @5 x=`, "clock"},
		{"a provisional time", `
			A 1-9 x+1@4
			B 1-! x= y+2 @5`, ""},
		{"the times of an unknown outcome count once", `
			A 1-? @4 y= @5 x+1@6
			B 1-9 x=1`, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got []string
			anomalies := Check(parse(t, test.history))
			for _, a := range anomalies {
				got = append(got, a.Name)
			}
			if strings.Join(got, ", ") != test.want {
				t.Errorf("got %q, want %q\n%v", got, test.want, anomalies)
			}
		})
	}
}

// The text of a cycle contains its transactions and reasons.
func TestAnomalyText(t *testing.T) {
	got := fmt.Sprint(Check(parse(t, `
		A 1-2 x+1
		B 3-4 x= y+2
		C 5-? y=2 x=1 z+3
		D 7-8 z=3`)))
	want := `[G-single-realtime
  T1 = #0 A, committed, 1 to 2: x+1
  T2 = #1 B, committed, 3 to 4: x=[] y+2
  T1 comes before T2: it ended before T2 began
  T2 comes before T1: T2 reads x without 1, which T1 appended
]`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// The text of an anomaly contains only the relevant operations of a long transaction.
func TestLongTransactionText(t *testing.T) {
	reads := strings.Repeat(" y=", maxShown)
	got := fmt.Sprint(Check(parse(t, "A 1-2 x=7"+reads)))
	if want := "A, committed, 1 to 2: x=[7] and 12 operations on other lists\n"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Check reports a short cycle even if the dependencies of time create a large component.
func TestShortCycle(t *testing.T) {
	var history []*Transaction
	const count, early, late = 20_000, 3000, 17_000
	for i := range int64(count) {
		tx := &Transaction{Client: "c", Begin: 10 * i, End: 10*i + 25, Operations: []Operation{{Kind: Append, Key: fmt.Sprint("k", i/20), Value: i}}}
		if i == late {
			tx.Operations = append(tx.Operations, Operation{Kind: Read, Key: "x"})
		}
		if i == early {
			tx.Operations = append(tx.Operations, Operation{Kind: Append, Key: "x", Value: 1})
		}
		history = append(history, tx)
	}
	history = append(history, &Transaction{Client: "last", Begin: 10 * count, End: 10*count + 1, Operations: []Operation{{Kind: Read, Key: "x", List: []int64{1}}}})
	anomalies := Check(history)
	if len(anomalies) != 1 || strings.Count(anomalies[0].Text, " = #") != 2 || !slices.ContainsFunc(anomalies, func(a Anomaly) bool {
		return a.Name == "G-single-realtime" && strings.Contains(a.Text, fmt.Sprint("#", early)) && strings.Contains(a.Text, fmt.Sprint("#", late))
	}) {
		t.Errorf("got %v", anomalies)
	}
}
