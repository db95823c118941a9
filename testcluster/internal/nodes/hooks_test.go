package nodes_test

import (
	"context"
	"reflect"

	"github.com/rsqld/rsqld/db"
	"github.com/rsqld/rsqld/raft"
	"github.com/rsqld/rsqld/transport"
	"github.com/rsqld/rsqld/transport/wire/sqlpb"
)

// private returns an unexported field of a struct. An exported hook for these tests would be a promise to programs.
func private(owner any, name string) reflect.Value {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

// applySteps are the steps in which the engine applies an entry, in their order.
var applySteps = []string{"decode", "begin", "execute", "record", "store"}

// injectFault lets a node call fault before each step of each entry. An error or a panic lets the step fail.
func injectFault(config *db.Config, fault func(step string, entry raft.Entry) error) {
	field := private(config, "applyFault")
	field.Set(reflect.MakeFunc(field.Type(), func(args []reflect.Value) []reflect.Value {
		err := fault(args[0].String(), args[1].Interface().(raft.Entry))
		return []reflect.Value{reflect.ValueOf(&err).Elem()}
	}))
}

// relayer opens sessions at other members.
type relayer interface {
	OpenRelay(ctx context.Context, peer raft.ID, hello *sqlpb.Hello) (*transport.Stream, error)
}

func relayerOf(n *db.Node) relayer { return private(n, "cluster").Interface().(relayer) }
