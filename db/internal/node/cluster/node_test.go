package cluster_test

import (
	"reflect"

	"github.com/rsqld/rsqld/testcluster/whole"
)

// partOf returns the part of a running node that has a type. Package db exports none of them.
func partOf[T any](n *whole.Node) *T {
	for _, field := range reflect.ValueOf(n.DB()).Elem().Fields() {
		if field.Type() == reflect.TypeFor[*T]() {
			return (*T)(field.UnsafePointer())
		}
	}
	panic("a node has no " + reflect.TypeFor[T]().String())
}
