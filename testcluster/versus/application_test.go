package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/rsqld/rsqld/db/driver"
)

func TestChooseVariants(t *testing.T) {
	for _, c := range []struct {
		names       []string
		application string
		postgres    bool
		want        string
	}{
		{nil, "tpcc", true, "[committed serializable]"},
		{nil, "tpcc", false, "[exclusive concurrent linearizable standin]"},
		{nil, "queue", false, "[exclusive concurrent]"},
		{[]string{"standin", "committed"}, "queue", false, "[standin]"},
		{[]string{"concurrent"}, "tpcc", true, "[]"},
	} {
		var got []string
		for _, v := range chooseVariants(c.names, c.application, c.postgres) {
			got = append(got, v.name)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
	if _, err := parseVariants("concurrent,lazy"); err == nil || !strings.Contains(err.Error(), `"lazy"`) {
		t.Errorf("an unknown variant gives %v", err)
	}
}

func TestVerifyPermitsOnlyLostUpdates(t *testing.T) {
	for _, c := range []struct {
		got             int64
		isolated, loses bool
		lost            int
		fails           bool
	}{
		{got: 10},
		{got: 7, isolated: true, loses: true, lost: 3},
		{got: 11, isolated: true, loses: true, fails: true},
		{got: 7, isolated: true, fails: true},
		{got: 7, loses: true, fails: true},
	} {
		ask := func(string) (int64, error) { return c.got, nil }
		lost, err := verify(ask, []condition{{"query", 10, c.isolated}}, c.loses)
		if lost != c.lost || (err != nil) != c.fails {
			t.Errorf("%+v: got %d, %v", c, lost, err)
		}
	}
}

func TestRetryCountsFirstAttempts(t *testing.T) {
	serialization, unique := &pgconn.PgError{Code: "40001"}, &pgconn.PgError{Code: "23505"}
	client := terminal{deadline: time.Now().Add(time.Hour), tally: newTally()}
	retry := func(name string, failures ...error) error {
		return client.retry(name, func(context.Context) (err error) {
			if len(failures) > 0 {
				err, failures = failures[0], failures[1:]
			}
			return err
		})
	}
	err := errors.Join(retry("a"), retry("b", driver.ErrBusy, serialization), retry("b", serialization))
	if err != nil {
		t.Error(err)
	}
	if err := retry("c", unique); !errors.Is(err, unique) {
		t.Errorf("a violated constraint gives %v", err)
	}
	client.acknowledge(400, nil)
	if !maps.Equal(client.tally.failed, map[string]int{"b": 2}) || client.tally.failures() != 5 {
		t.Errorf("the failures are %v, or %v per 1,000", client.tally.failed, client.tally.failures())
	}
	client.deadline = time.Time{}
	if err := retry("d", driver.ErrBusy); err == nil || errors.Is(err, driver.ErrBusy) {
		t.Errorf("a conflict after the deadline gives %v", err)
	}
}

func TestDeckKeepsProportions(t *testing.T) {
	rare := errors.New("rare")
	d := deck{all: slices.Concat(cards(4, func(*terminal) error { return nil }),
		cards(1, func(*terminal) error { return rare }))}
	random := rand.New(rand.NewPCG(1, 0))
	for range 20 {
		count := 0
		for range 5 {
			if d.draw(random)(nil) == rare {
				count++
			}
		}
		if count != 1 {
			t.Fatalf("a pass through the deck has the rare operation %d times", count)
		}
	}
}

func TestApplicationTable(t *testing.T) {
	of := func(operations int, leader time.Duration) []sample {
		return []sample{{operations: operations, elapsed: time.Second, p50: time.Millisecond, p99: time.Second,
			used: usage{leader}}}
	}
	got := applicationTable(row{"gorm", 32, "", time.Millisecond}, []standing{
		{"P", "a", of(2000, 0), 0, 15, executions{}}, {"P", "b", of(500, 0), 321, 0, executions{}},
		{"R", "c", of(1000, time.Second/2), 0.5, 0, executions{[2]float64{10, 4}, [2]float64{12, 20}}}}, 2)
	want := "\n| `gorm`, 1ms to the clients, 32 clients | per second | ratio to P, a | ratio to P, b |" +
		" failures per 1,000 | lost updates | median, ms | 99th percentile, ms | leader, ms |" +
		" executions per read / write |\n|---|---|---|---|---|---|---|---|---|---|\n" +
		"| P, a | 2,000 (2,000–2,000) | 1.00 | 4.00 | 0.0 | 15 | 1.0 | 1000.0 |  |  |\n" +
		"| P, b | 500 (500–500) | 0.25 | 1.00 | 321.0 | 0 | 1.0 | 1000.0 |  |  |\n" +
		"| R, c | 1,000 (1,000–1,000) | 0.50 | 2.00 | 0.5 | 0 | 1.0 | 1000.0 | 0.50 | 1.2 / 5.0 |\n"
	if got != want {
		t.Errorf("got%swant%s", got, want)
	}
}
