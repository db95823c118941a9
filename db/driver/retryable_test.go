package driver_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/rsqld/rsqld/db/driver"
)

// TestIsRetryable proves that only temporary failures without an effect are retried, also if a library wraps them.
func TestIsRetryable(t *testing.T) {
	failure := func(class driver.Class, retry driver.Retry) error { return &driver.Error{Class: class, Retry: retry} }
	for name, test := range map[string]struct {
		err  error
		want bool
	}{
		"conflict":        {failure(driver.ClassBusy, driver.RetryTransaction), true},
		"lock timeout":    {failure(driver.ClassBusy, driver.RetrySame), true},
		"lost leader":     {failure(driver.ClassNoQuorum, driver.RetryTransaction), true},
		"election":        {failure(driver.ClassNoQuorum, driver.RetrySame), true},
		"stopping node":   {failure(driver.ClassShuttingDown, driver.RetrySame), true},
		"lagging node":    {failure(driver.ClassStale, driver.RetrySame), true},
		"other rollback":  {failure(driver.ClassCancelled, driver.RetryTransaction), true},
		"full disk":       {failure(driver.ClassDiskFull, driver.RetrySame), false},
		"constraint":      {failure(driver.ClassSQL, driver.RetryNever), false},
		"unknown outcome": {failure(driver.ClassOutcomeUnknown, driver.RetryNever), false},
		"executed":        {failure(driver.ClassExecuted, driver.RetryNever), false},
		"foreign error":   {context.Canceled, false},
		"success":         {nil, false},
	} {
		for _, err := range []error{test.err, fmt.Errorf("saving an order: %w", test.err)} {
			if got := driver.IsRetryable(err); got != test.want {
				t.Errorf("%s as %T: got %t, want %t", name, err, got, test.want)
			}
		}
	}
}
