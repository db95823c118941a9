package store

import (
	"context"
	"time"

	"github.com/rsqld/rsqld/db/internal/node/fault"
)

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

type pressureKey struct{}

// ForOperator returns the context for a command of an operator. Unlike other writers, and unlike the routine work of a
// node, it does not wait for a tenant's migration beyond sql.transaction_time.
func ForOperator(ctx context.Context) context.Context {
	return context.WithValue(ctx, pressureKey{}, ofOperator)
}

// ForRoutine returns the context for work of the node that can be done later. It ends no transaction or long write.
func ForRoutine(ctx context.Context) context.Context {
	return context.WithValue(ctx, pressureKey{}, noPressure)
}

// pressureOf returns the pressure of a request that waits for a write lock.
func pressureOf(ctx context.Context) pressure {
	if p, has := ctx.Value(pressureKey{}).(pressure); has {
		return p
	}
	return ofWriter
}

// enterPassively is enter for routine work that delays other work of the node. It keeps its place only while writers
// wait too, because nothing else limits the time of the holder.
func (l *fairLock) enterPassively(ctx context.Context) *fault.Error {
	w := l.enqueue(newWaiter(nil, noPressure))
	for {
		select {
		case <-w.ready:
			return nil
		case <-ctx.Done():
			return l.cancelWait(ctx, w)
		case <-time.After(briefTime):
			if _, waiting := l.heldBy(l.currentHolder()); waiting == noPressure {
				l.withdraw(w)
				return fault.Busy(ErrNotIdle.Error())
			}
		}
	}
}
