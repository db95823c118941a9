// Package explore lets a test try every sequence of choices, such as the requests of a program and their faults.
//
// A case asks its [Path] at each choice, so a later choice may depend on what earlier ones have caused. [All] runs the
// case from its beginning for each sequence. It stores no states, so equal choices must lead to equal questions.
package explore
