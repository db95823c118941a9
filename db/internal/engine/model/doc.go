// Package model contains the values that all parts of the engine share: entries, results, arguments, errors, settings,
// budgets, and the rules of the execution versions. It also has the functions for internal queries.
//
// The package is replicated: a change that alters the result of an entry, also the text of an error, needs a new
// execution version and a [Rule]. It reads no clock, file or random number.
//
// Package engine publishes many of these types through aliases, and each of their exported members is a promise. What
// only the engine needs of such a type is therefore a function, such as [SetFailed], and no method.
package model
