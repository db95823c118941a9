package sqlite

import (
	"database/sql/driver"
	"fmt"
)

// FunctionContext is an argument of functions that are never called.
type FunctionContext struct{}

type scalar = func(ctx *FunctionContext, args []driver.Value) (driver.Value, error)

// RegisterScalarFunction makes the statements of later connections fail if they use the function.
func RegisterScalarFunction(name string, _ int32, _ scalar) error {
	if _, exists := registered.functions.LoadOrStore(name, nil); exists {
		return fmt.Errorf("a function named %q is already registered", name)
	}
	return nil
}

// RegisterDeterministicScalarFunction is like RegisterScalarFunction.
func RegisterDeterministicScalarFunction(name string, args int32, f scalar) error {
	return RegisterScalarFunction(name, args, f)
}

// MustRegisterScalarFunction is RegisterScalarFunction, but panics after an error.
func MustRegisterScalarFunction(name string, args int32, f scalar) {
	if err := RegisterScalarFunction(name, args, f); err != nil {
		panic(err)
	}
}

// MustRegisterDeterministicScalarFunction is like MustRegisterScalarFunction.
func MustRegisterDeterministicScalarFunction(name string, args int32, f scalar) {
	MustRegisterScalarFunction(name, args, f)
}
