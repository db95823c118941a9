package process

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/rsqld/rsqld/db/driver"
	"github.com/rsqld/rsqld/testcluster/internal/harness"
	"github.com/rsqld/rsqld/testcluster/internal/history"
)

// finish ends the clients. A second call has no effect.
func (a *appenders) finish() {
	if !harness.IsClosed(a.stop) {
		close(a.stop)
	}
	a.group.Wait()
}

// final reads all lists that are in use, at LevelLinearizable. The clients must have ended.
func (a *appenders) final() {
	a.t.Helper()
	r := a.record("final read")
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
	defer cancel()
	rows, err := harness.QueryAt(ctx, a.config, driver.LevelLinearizable, allLists)
	if err != nil {
		a.t.Fatal(err)
	}
	a.contents(r, rows)
	a.end(r, nil)
}

// lists parses the rows of allLists.
func (a *appenders) lists(rows [][]any) map[string][]int64 {
	a.t.Helper()
	lists := make(map[string][]int64)
	for _, row := range rows {
		list, err := parseList(row[1])
		if err != nil {
			a.t.Fatal(err)
		}
		lists[row[0].(string)] = list
	}
	return lists
}

// contents records the rows of allLists as reads. A list without a row is empty.
func (a *appenders) contents(r *record, rows [][]any) {
	a.t.Helper()
	lists := a.lists(rows)
	for form, f := range listForms {
		for list := range a.oldest(form) + 2*f.lists {
			if name := fmt.Sprint(f.name, list); lists[name] == nil {
				lists[name] = nil
			}
		}
	}
	r.epoch = lists["epoch"][len(lists["epoch"])-1]
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		r.Operations = append(r.Operations, history.Operation{Kind: history.Read, Key: name, List: lists[name]})
	}
}

// place identifies a value in a list.
type place struct {
	key   string
	value int64
}

// check returns the anomalies in the results of all transactions. After a restore, the lists count as new lists.
func (a *appenders) check() []history.Anomaly {
	first := a.firstEpochs()
	transactions := make([]*history.Transaction, len(a.records))
	for i, r := range a.records {
		transactions[i] = &r.Transaction
		for n := range r.Operations {
			o := &r.Operations[n]
			if o.Kind > history.Read || o.Key == "epoch" {
				continue
			}
			epoch := r.epoch
			if epoch == 0 {
				epoch = first[place{o.Key, o.Value}]
			}
			o.Key = fmt.Sprintf("%d/%s", epoch, o.Key)
		}
	}
	return history.Check(transactions)
}

// firstEpochs returns the first epoch in which a value was read, for each value whose transaction did not return its
// epoch. It is 0 if the value was never read.
func (a *appenders) firstEpochs() map[place]int64 {
	first := make(map[place]int64)
	for _, r := range a.records {
		for _, o := range r.Operations {
			if r.epoch == 0 && o.Kind == history.Append && o.Key != "epoch" {
				first[place{o.Key, o.Value}] = 0
			}
		}
	}
	for _, r := range a.records {
		for _, o := range r.Operations {
			for _, value := range o.List {
				p := place{o.Key, value}
				if known, orphan := first[p]; orphan && (known == 0 || r.epoch < known) {
					first[p] = r.epoch
				}
			}
		}
	}
	return first
}
