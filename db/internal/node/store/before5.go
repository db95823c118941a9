package store

import (
	"context"

	"github.com/rsqld/rsqld/db/internal/engine/model"
	"github.com/rsqld/rsqld/db/internal/node/fault"
)

// maxHeavyAttempts is how often a script is tried before execution version 5.
const maxHeavyAttempts = 3

// retry ends a script that has exceeded the budget from its first trial, because other writes have changed many rows
// meanwhile. Before execution version 5 it cannot be rehearsed, and is tried again instead.
//
// The last attempt has an unlimited budget, so that only the settings sql.max_* bound it. That of a confined user has
// not, because no limit of time would apply to it.
func (w *write) retry(ctx context.Context) {
	for attempt := 2; attempt <= maxHeavyAttempts; attempt++ {
		w.try(ctx)
		if !w.isOpen() {
			return
		}
		budget := w.tried.Budget
		if attempt == maxHeavyAttempts && !w.Author.IsConfined() {
			budget = model.UnlimitedBudget()
		}
		w.proposeBudgeted(ctx, budget)
		if !w.isOpen() {
			return
		}
	}
	w.refuse(fault.Busy("other writes have more than doubled the work of this request after each of its trials: " +
		"run it in a transaction"))
}
