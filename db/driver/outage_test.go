package driver

import (
	"context"
	"fmt"
	"io"
	"testing"
)

func TestIsOutage(t *testing.T) {
	down := &unreachableError{[]error{io.EOF}}
	for err, want := range map[error]bool{
		down:                            true,
		fmt.Errorf("opening: %w", down): true,
		lostTransaction("n1", io.EOF):   true,
		lost("n1", false, io.EOF):       true,
		lost("n1", true, down):          false,
		lost("n1", true, lostTransaction("n1", io.EOF)):                false,
		interruptedConnect(context.Canceled, "n1", nil):                false,
		&unreachableError{[]error{io.EOF, &Error{Class: ClassDenied}}}: false,
		&Error{Class: ClassNoQuorum, Retry: RetryNever}:                false,
		nil: false,
	} {
		if IsOutage(err) != want {
			t.Errorf("%v: want %t", err, want)
		}
	}
}
