package store

import "context"

// pressure says which holders a waiter ends. Each value includes the earlier ones.
type pressure uint8

const (
	// noPressure ends none.
	noPressure pressure = iota
	// ofWriter ends one that is idle, or has exceeded its time and is no migration.
	ofWriter
	// ofOperator ends a tenant's migration that has exceeded its time.
	ofOperator
	// ofRevocation ends any at once.
	ofRevocation
)

type operatorKey struct{}

// ForOperator returns the context for a command of an operator. Unlike other writers, and unlike the routine work of a
// node, it does not wait for a tenant's migration beyond sql.transaction_time.
func ForOperator(ctx context.Context) context.Context {
	return context.WithValue(ctx, operatorKey{}, true)
}

// pressureOf returns the pressure of a request that waits for a write lock.
func pressureOf(ctx context.Context) pressure {
	if ctx.Value(operatorKey{}) != nil {
		return ofOperator
	}
	return ofWriter
}
