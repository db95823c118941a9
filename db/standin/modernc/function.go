package sqlite

import (
	"database/sql/driver"
	"fmt"
	"slices"
)

// Functions and collations are registered, but a statement that uses one fails.

// FunctionContext is an argument of functions that are never called.
type FunctionContext struct{}

// AggregateFunction is an aggregate that is never called.
type AggregateFunction interface {
	Step(ctx *FunctionContext, rowArgs []driver.Value) error
	WindowInverse(ctx *FunctionContext, rowArgs []driver.Value) error
	WindowValue(ctx *FunctionContext) (driver.Value, error)
	Final(ctx *FunctionContext)
}

type (
	scalar    = func(ctx *FunctionContext, args []driver.Value) (driver.Value, error)
	collation = func(left, right string) int
)

// FunctionImpl describes a function that is never called.
type FunctionImpl struct {
	NArgs         int32
	Deterministic bool
	Scalar        scalar
	MakeAggregate func(ctx FunctionContext) (AggregateFunction, error)
	VolatileArgs  bool
}

// register adds a name to a list of the driver.
func (d *Driver) register(list *[]string, kind, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.Contains(*list, name) {
		return fmt.Errorf("a %s named %q is already registered", kind, name)
	}
	*list = append(*list, name)
	return nil
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// RegisterFunction makes the statements of later connections fail if they use the function.
func (d *Driver) RegisterFunction(name string, _ *FunctionImpl) error {
	return d.register(&d.functions, "function", name)
}

// RegisterScalarFunction is like RegisterFunction.
func (d *Driver) RegisterScalarFunction(name string, _ int32, _ scalar) error {
	return d.RegisterFunction(name, nil)
}

// RegisterDeterministicScalarFunction is like RegisterFunction.
func (d *Driver) RegisterDeterministicScalarFunction(name string, _ int32, _ scalar) error {
	return d.RegisterFunction(name, nil)
}

// RegisterCollationUtf8 is like RegisterFunction.
func (d *Driver) RegisterCollationUtf8(name string, _ collation) error {
	return d.register(&d.collations, "collation", name)
}

// MustRegisterFunction is RegisterFunction, but panics after an error.
func (d *Driver) MustRegisterFunction(name string, impl *FunctionImpl) {
	must(d.RegisterFunction(name, impl))
}

// MustRegisterScalarFunction is RegisterScalarFunction, but panics after an error.
func (d *Driver) MustRegisterScalarFunction(name string, args int32, f scalar) {
	must(d.RegisterScalarFunction(name, args, f))
}

// MustRegisterDeterministicScalarFunction is RegisterDeterministicScalarFunction, but panics after an error.
func (d *Driver) MustRegisterDeterministicScalarFunction(name string, args int32, f scalar) {
	must(d.RegisterDeterministicScalarFunction(name, args, f))
}

// MustRegisterCollationUtf8 is RegisterCollationUtf8, but panics after an error.
func (d *Driver) MustRegisterCollationUtf8(name string, f collation) {
	must(d.RegisterCollationUtf8(name, f))
}

// RegisterFunction calls this method of the driver sqlite.
func RegisterFunction(name string, impl *FunctionImpl) error {
	return registered.RegisterFunction(name, impl)
}

// MustRegisterFunction calls this method of the driver sqlite.
func MustRegisterFunction(name string, impl *FunctionImpl) {
	registered.MustRegisterFunction(name, impl)
}

// RegisterScalarFunction calls this method of the driver sqlite.
func RegisterScalarFunction(name string, args int32, f scalar) error {
	return registered.RegisterScalarFunction(name, args, f)
}

// MustRegisterScalarFunction calls this method of the driver sqlite.
func MustRegisterScalarFunction(name string, args int32, f scalar) {
	registered.MustRegisterScalarFunction(name, args, f)
}

// RegisterDeterministicScalarFunction calls this method of the driver sqlite.
func RegisterDeterministicScalarFunction(name string, args int32, f scalar) error {
	return registered.RegisterDeterministicScalarFunction(name, args, f)
}

// MustRegisterDeterministicScalarFunction calls this method of the driver sqlite.
func MustRegisterDeterministicScalarFunction(name string, args int32, f scalar) {
	registered.MustRegisterDeterministicScalarFunction(name, args, f)
}

// RegisterCollationUtf8 calls this method of the driver sqlite.
func RegisterCollationUtf8(name string, f collation) error {
	return registered.RegisterCollationUtf8(name, f)
}

// MustRegisterCollationUtf8 calls this method of the driver sqlite.
func MustRegisterCollationUtf8(name string, f collation) {
	registered.MustRegisterCollationUtf8(name, f)
}
