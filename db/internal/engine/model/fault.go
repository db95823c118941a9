package model

import "github.com/rsqld/rsqld/raft"

// Step is a step of applying an entry, at whose end a test can inject a failure.
type Step string

// The steps in their order. A restore has only the first and the last one.
const (
	StepDecode  Step = "decode"
	StepBegin   Step = "begin"
	StepExecute Step = "execute"
	StepRecord  Step = "record"
	StepStore   Step = "store"
)

// Fault lets a step fail for an entry, with an error or a panic. It is nil outside of tests.
type Fault func(Step, raft.Entry) error

// At calls f for each entry of a step.
func (f Fault) At(step Step, entries ...Entry) (err error) {
	for i := 0; f != nil && err == nil && i < len(entries); i++ {
		err = f(step, entries[i].Entry)
	}
	return err
}
