// Package fault defines the error of a request, and creates it from the errors of the engine.
//
// The class of an [Error] and its permission to retry are promises to the client: "same" means that nothing was executed, or
// that the engine executes a repetition only once. Functions of the node return *Error instead of error, so that each place has
// to choose them. The package has no state.
package fault
